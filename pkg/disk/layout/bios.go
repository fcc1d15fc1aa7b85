package layout

import (
	"bytes"
	"errors"
	"path"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/grub"
)

// GRUBPath is where a root file system holds the value for Disk.GRUB.
const GRUBPath = "usr/lib/corebox/grub.img"

// BootsFromBIOS reports whether Write makes the disk bootable without UEFI.
func (d Disk) BootsFromBIOS() bool { return len(d.GRUB) > 0 && d.Sector == grub.Sector }

// Files returns all that Write puts on the ESP: d.ESP, and what GRUB needs to boot its kernels.
func (d Disk) Files() ([]fat.File, error) {
	if !d.BootsFromBIOS() {
		return d.ESP, nil
	}
	state := grub.State{Tries: esp.Tries}
	for _, file := range d.ESP {
		entry, ok := esp.ParseEntry(path.Base(file.Path))
		if !ok {
			continue
		}
		kernel, err := grub.Describe(entry.Version, bytes.NewReader(file.Data))
		if err != nil {
			return nil, err
		}
		if state.FirstName == "" || esp.CompareVersions(kernel.Version, state.First.Version) > 0 {
			state.First, state.FirstName, state.Second = kernel, entry.String(), state.First
		} else {
			state.Second = kernel
		}
	}
	if state.FirstName == "" {
		return nil, errors.New("cannot install GRUB without a kernel")
	}
	return slices.Concat(d.ESP, []fat.File{
		{Path: grub.ScriptFile, Data: []byte(grub.Script)},
		{Path: esp.Folder + "/" + grub.StateName, Data: state.Encode()},
	}), nil
}
