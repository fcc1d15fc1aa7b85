package bootdisk

import (
	"io/fs"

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
