package bootdisk

import (
	"io/fs"

	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/internal/sdboot"
)

// OpenMedium is OpenImage for a simulated disk.
func OpenMedium(m medium, size int64, sector int, version, commandLine string, bios bool) *Disk {
	return &Disk{medium: m, size: size, sector: sector, commandLine: commandLine, bios: bios, isRunning: func(i sdboot.Image) bool { return i.Version == version }}
}

// SetVariables gives an image the EFI variables of a host.
func (d *Disk) SetVariables(vars fs.FS) { d.vars = vars }

// SetRoot gives an image the files that a host has in /run.
func (d *Disk) SetRoot(dir string) { d.root = dir }

// SetSeals gives an image an encrypted STATE.
func (d *Disk) SetSeals(check sealCheck) { d.seals = func() (sealCheck, error) { return check, nil } }

// BreakSeals gives an image an encrypted STATE whose seals cannot be read.
func (d *Disk) BreakSeals(err error) {
	d.seals = func() (sealCheck, error) { return func(_, _ forecast.Boot) error { return nil }, err }
}

// SetPeer makes a simulated disk one of a mirror, whose other disk may be missing.
func (d *Disk) SetPeer(other medium, note func(error)) {
	open := func() (*Disk, error) { return &Disk{medium: other, size: d.size, sector: d.sector, bios: d.bios}, nil }
	d.peers = func() []peer {
		if other == nil {
			return nil
		}
		return []peer{{open, note}}
	}
}
