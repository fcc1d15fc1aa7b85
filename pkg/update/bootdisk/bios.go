package bootdisk

import (
	"bytes"
	"fmt"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/grub"
)

const grubStateFile = esp.Folder + "/" + grub.StateName

// readGRUB finds out whether the disk can boot from a BIOS, and what GRUB has counted.
func (v *view) readGRUB() {
	_, err := v.files.Stat(grub.ScriptFile)
	v.hasGRUB = err == nil
	data, err := v.files.ReadFile(grubStateFile, grub.MaxState)
	if err != nil {
		return
	}
	v.grub, _ = grub.Decode(data) // the next commit replaces a damaged one
}

// countGRUB gives a UKI the name that it would have if systemd-boot had made GRUB's boots.
// All other decisions are then the same for both loaders, and commit stores that name.
func (v *view) countGRUB(s *slot) {
	if v.grub.Used == 0 || !s.file.Is(v.grub.FirstName) {
		return
	}
	counter := s.counter()
	counter.Left = max(counter.Left-v.grub.Used, 0)
	counter.Done += v.grub.Used
	s.file.Name = counter.String()
}

// storeGRUB returns the file that tells GRUB the boot order, if the disk has GRUB. The UKIs
// must have their final names.
func (v *view) storeGRUB(first, second *slot) (files []fat.Entry, err error) {
	if !v.hasGRUB {
		return nil, nil
	}
	state := grub.State{FirstName: first.file.Name, Tries: first.counter().Left}
	state.First, err = v.describeKernel(first)
	if err == nil && second.status == Good {
		state.Second, err = v.describeKernel(second)
	}
	if err != nil {
		return nil, err
	}
	if p := v.offered(); p != nil {
		state.Proposal = p.CommandLine
	}
	file, err := v.storeGRUBState(state)
	return []fat.Entry{file}, err
}

func (v *view) storeGRUBState(state grub.State) (fat.Entry, error) {
	data := state.Encode()
	old, _ := v.files.ReadFile(grubStateFile, grub.MaxState) // a missing or damaged one is replaced
	counted := state
	counted.Used = v.grub.Used
	if !bytes.Equal(old, data) && !bytes.Equal(old, counted.Encode()) {
		return v.files.Store(grub.StateName, bytes.NewReader(data), int64(len(data)))
	}
	// This only re-arms a good slot, as every boot does, and must work on a full ESP.
	if err := v.files.Patch(grubStateFile, data); err != nil {
		return fat.Entry{}, err
	}
	return v.files.Stat(grubStateFile)
}

func (v *view) describeKernel(s *slot) (grub.Kernel, error) {
	image, err := v.files.Reader(s.file)
	if err != nil {
		return grub.Kernel{}, err
	}
	return grub.Describe(s.image.Version, image)
}

// checkFirmware refuses a version that could not bless or update itself on this host.
func (d *Disk) checkFirmware(s *slot) error {
	if d.bios && !s.image.BIOS {
		return fmt.Errorf("version %s needs UEFI, and this node boots from a BIOS", s.image.Version)
	}
	return nil
}

// updateGRUB replaces GRUB's script with that of the running version.
func (v *view) updateGRUB() error {
	if !v.hasGRUB {
		return nil
	}
	return v.files.WriteFile(grub.ScriptFile, []byte(grub.Script))
}
