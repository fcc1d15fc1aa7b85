//go:build !client

package disks

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/luks"
)

// Encrypted is what a later boot needs, besides the key, to open a LUKS volume.
type Encrypted struct {
	Name   string `json:"name"`
	UUID   string `json:"uuid"`
	Device string `json:"device"` // as in the config; it decides between copies of a volume
}

func (h Host) keyFile(name string) string { return filepath.Join(h.Keys, name) }

// generateKey returns 256 random bits, as text that a person can type as a passphrase.
func generateKey() []byte {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	return hex.AppendEncode(nil, key)
}

func (h Host) storeKey(name string, key []byte) error {
	if err := os.MkdirAll(h.Keys, 0o700); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(h.Keys)); err != nil {
		return err
	}
	return atomicfile.Write(h.keyFile(name), key, 0o600)
}

// unlockMemory is what a key slot may take. cryptsetup gives a new one up to half of the RAM,
// and a volume that was made on this hardware has to open under a kernel that reserves more.
func unlockMemory() int64 {
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info) // fails only for a bad pointer
	return int64(info.Totalram) * int64(info.Unit) / 4 * 3
}

func (h Host) openMapping(name, device string, mapping dm.Crypt) (string, error) {
	if err := h.Run("modprobe", "-a", "dm_crypt", "xts"); err != nil {
		return "", err
	}
	mapping.Name, mapping.Device = name, device
	return h.OpenCrypt(mapping)
}

// Links returns the paths at which the open volume appears.
func (e Encrypted) Links() []string { return mappedNames(e.Name) }

// IsOpen reports whether the device mapper has a device of the volume's name.
func (e Encrypted) IsOpen() bool {
	all, _ := block.Host().Devices() // then Unlock fails
	return slices.ContainsFunc(all, func(d block.Device) bool { return slices.Contains(e.Links(), d.Path) })
}

// Present returns the devices that hold the volume, whatever they are called now.
func (e Encrypted) Present() []string {
	var found []string
	all, _ := block.Host().Devices() // then none is present
	for _, d := range all {
		if d.Size > 0 && d.Kind != "rom" && e.isOn(d.Path) {
			found = append(found, d.Path)
		}
	}
	return found
}

// isOn is false for a member of a mirror, which may begin with the same header as its array.
func (e Encrypted) isOn(device string) bool {
	var h *luks.Header
	err := open(device, os.O_RDONLY, func(d *disk.Disk) (err error) {
		h, err = luks.Read(d)
		return err
	})
	return err == nil && strings.EqualFold(h.UUID, e.UUID) && memberAt(device) == nil
}

// choose picks the volume's device among those that are present.
func (e Encrypted) choose(present []string) (string, error) {
	named, _ := filepath.EvalSymlinks(e.Device) // "" matches no device
	switch {
	case len(present) == 0:
		return "", fmt.Errorf("no device has an intact LUKS header with the UUID %s; it was on %s", e.UUID, e.Device)
	case len(present) == 1:
		return present[0], nil
	case slices.Contains(present, named):
		return named, nil
	}
	return "", fmt.Errorf("%s have the same UUID; detach the copy", strings.Join(present, " and "))
}

// Unlock opens a volume, on one of the devices from Present, with the stored key. It writes
// to no disk.
func (h Host) Unlock(e Encrypted, present []string) error {
	device, err := e.choose(present)
	if err != nil {
		return err
	}
	key, err := os.ReadFile(h.keyFile(e.Name))
	if err != nil {
		return fmt.Errorf("cannot read the key: %w; restore it from your copy", err)
	}
	var mapping dm.Crypt
	err = open(device, os.O_RDONLY, func(d *disk.Disk) error {
		header, err := luks.Read(d)
		if err != nil {
			return err
		}
		mapping, err = header.Unlock(io.NewSectionReader(d, 0, d.Size), key, unlockMemory())
		return err
	})
	if errors.Is(err, luks.ErrWrongKey) {
		return fmt.Errorf("%w; restore %s from your copy", err, h.keyFile(e.Name))
	} else if err != nil {
		return err
	}
	_, err = h.openMapping(e.Name, device, mapping)
	return err
}
