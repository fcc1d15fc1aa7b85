package source

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// EnableIDE makes the drives on QEMU's IDE controller visible, and reports whether it had to.
// OVMF turns a channel on only if a drive on it is in the boot order, which a config drive
// seldom is, and Linux passes over a channel that is off. sys is where sysfs is mounted.
func EnableIDE(sys string) (changed bool, err error) {
	devices, _ := filepath.Glob(filepath.Join(sys, "bus/pci/drivers/ata_piix/0*")) // the pattern is valid
	for _, device := range devices {
		id, _ := os.ReadFile(filepath.Join(device, "modalias")) // a device without one is not ours
		if !strings.HasPrefix(string(id), "pci:v00008086d00007010sv00001AF4sd00001100") {
			continue
		}
		enabled, err := enableChannels(filepath.Join(device, "config"))
		if err != nil {
			return changed, fmt.Errorf("cannot turn on the IDE channels: %w", err)
		}
		if !enabled {
			continue
		}
		changed = true
		hosts, _ := filepath.Glob(filepath.Join(device, "ata*/host*/scsi_host/host*/scan"))
		for _, scan := range hosts {
			if err := os.WriteFile(scan, []byte("- - -"), 0); err != nil {
				return changed, fmt.Errorf("cannot scan the IDE channels: %w", err)
			}
		}
	}
	return changed, nil
}

// enableChannels sets the IDE Decode Enable bit in both IDETIM registers of a PIIX3.
func enableChannels(configSpace string) (changed bool, err error) {
	const primary, secondary, decodeEnable = 0x41, 0x43, 0x80
	f, err := os.OpenFile(configSpace, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	for _, offset := range []int64{primary, secondary} {
		var register [1]byte
		if _, err := f.ReadAt(register[:], offset); err != nil {
			return changed, err
		}
		if register[0]&decodeEnable != 0 {
			continue
		}
		register[0] |= decodeEnable
		if _, err := f.WriteAt(register[:], offset); err != nil {
			return changed, err
		}
		changed = true
	}
	return changed, nil
}
