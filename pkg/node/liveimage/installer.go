//go:build !client

package liveimage

import (
	"os"

	"github.com/corebox-os/corebox/pkg/disk/grub"
	"github.com/corebox-os/corebox/pkg/node/installer"
)

// Running derives the files from the slot that this node runs. The root is read through dm-verity.
func Running() (*Files, error) {
	slot, err := installer.Running()
	if err != nil {
		return nil, err
	}
	r := Release{Version: slot.Version, ReadFile: func(name string) ([]byte, error) { return os.ReadFile("/" + name) }}
	r.Root, r.Tree, r.UKI = slot.Parts()
	f, err := Build(r)
	if err != nil {
		slot.Close()
		return nil, err
	}
	f.release = append(f.release, slot.Close)
	return f, nil
}

// installedFile returns the file on an ESP which shows that b.Install has been carried out, or "" without a rule.
func (b Boot) installedFile() (string, error) {
	if b.Install == "" {
		return "", nil
	}
	rule, err := installer.ParseRule(b.Install)
	if rule.Reinstall != "" {
		return "/" + rule.IDFile(), err
	}
	return "/" + grub.ScriptFile, err
}
