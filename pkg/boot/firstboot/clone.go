package firstboot

import (
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Files below STATE.
const (
	cloneRequest = "lib/corebox/clone-requested"
	// CloneMark exists until the first boot of a clone has applied its own config.
	CloneMark = "lib/corebox/config/cloned"
)

func (s State) path(name string) string { return filepath.Join(string(s), name) }

// RequestIdentity makes the next boot the first one of a new node with the same data. The
// node's secrets go at once, so that a template does not have them.
func (s State) RequestIdentity() error {
	if err := atomicfile.Write(s.path(cloneRequest), nil, 0o600); err != nil {
		return err
	}
	return s.removeAll("lib/corebox/ssh/ssh_host_*", "lib/systemd/random-seed")
}

// RenewIdentity does what RequestIdentity has asked for, if it has, and calls renewDisk. The
// request is removed last, so an interrupted renewal is repeated.
func (s State) RenewIdentity(renewDisk func()) (requested bool, err error) {
	if _, err := os.Lstat(s.path(cloneRequest)); err != nil {
		return false, nil
	}
	renewDisk()
	if err := atomicfile.Write(s.path(CloneMark), nil, 0o600); err != nil {
		return true, err
	}
	// Without a machine ID, init begins a first boot.
	if err := s.removeAll("lib/corebox/machine-id", "lib/corebox/ssh/ssh_host_*", "lib/systemd/random-seed"); err != nil {
		return true, err
	}
	return true, remove(s.path(cloneRequest))
}

func (s State) removeAll(patterns ...string) error {
	for _, pattern := range patterns {
		names, _ := filepath.Glob(s.path(pattern)) // the patterns are valid
		for _, name := range names {
			if err := remove(name); err != nil {
				return err
			}
		}
	}
	return nil
}
