//go:build !client

package disks

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/luks"
)

const luksType = "crypto_LUKS"

// An encrypted is an entry of storage.luks.
type encrypted struct {
	types.Luks
	key     []byte       // nil until one is generated
	device  string       // "" while it is an array that does not run yet
	header  *luks.Header // nil until the volume exists
	mapping dm.Crypt
}

// fail records why a volume cannot be set up.
func (w *Work) fail(v *encrypted, err error) error {
	err = fmt.Errorf("cannot set up the encrypted volume %s on %s: %w", v.Name, value(v.Device), err)
	w.volumeError = errors.Join(w.volumeError, err)
	return err
}

// VolumeError returns why Survey or Apply could not set up encrypted volumes, if they could not.
func (w *Work) VolumeError() error { return w.volumeError }

// surveyEncrypted takes the key of the config, or else one that an interrupted boot generated.
func (w *Work) surveyEncrypted(v *encrypted) error {
	if !HasKeyFile(v.Luks) {
		stored, err := os.ReadFile(w.host.keyFile(v.Name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		v.key = stored
	} else if len(v.key) == 0 {
		return errors.New("its key file was not read")
	}
	if slices.ContainsFunc(w.arrays, func(a array) bool { return arrayDir+a.Name == *v.Device }) {
		return w.claimOnce(*v.Device) // can be read only once it runs
	}
	e, err := w.claim(*v.Device)
	if err != nil {
		return err
	}
	return v.decide(e)
}

// decide follows Ignition: a blank device is formatted, a volume that matches the config and
// that the key opens is kept, and all else takes wipe_volume.
func (v *encrypted) decide(e extent) error {
	v.device = e.device
	var held contents
	if !value(v.WipeVolume) {
		var err error
		held, err = e.examine()
		if err != nil {
			return err
		}
	}
	switch {
	case held.Type == luksType:
		return open(e.disk, os.O_RDONLY, func(d *disk.Disk) error { return v.reuse(io.NewSectionReader(d, e.start, e.size)) })
	case !held.blank() && !held.unfinished:
		return fmt.Errorf("it holds %s; set wipe_volume to erase it", held.kind())
	case e.size < luks.MinSize:
		return fmt.Errorf("a LUKS volume needs at least %d MiB", luks.MinSize>>20)
	}
	return nil
}

// reuse checks an existing volume against the config, and unlocks it.
func (v *encrypted) reuse(r *io.SectionReader) error {
	h, err := luks.Read(r)
	if err != nil {
		return err
	}
	const orWipe = "or set wipe_volume to erase it"
	sameLabel := cmp.Or(value(v.Label), h.Label) == h.Label
	sameUUID := strings.EqualFold(cmp.Or(value(v.UUID), h.UUID), h.UUID)
	switch {
	case len(v.key) == 0:
		return errors.New("it holds a LUKS volume, and this node has no key for it; give its key_file, " + orWipe)
	case !sameLabel || !sameUUID:
		return fmt.Errorf("it holds a LUKS volume with label %q and UUID %q; make the config match, %s", h.Label, h.UUID, orWipe)
	case h.Discards() != value(v.Discard):
		return fmt.Errorf("it holds a LUKS volume that was made with 'discard: %t'; make the config match, %s", h.Discards(), orWipe)
	}
	v.header = h
	v.mapping, err = h.Unlock(r, v.key, unlockMemory())
	if errors.Is(err, luks.ErrWrongKey) {
		return fmt.Errorf("%w; give the right key_file, %s", err, orWipe)
	}
	return err
}

// luksBySecondHeader returns the type of a volume that has lost its first header, or "".
// Such a volume still opens, so its device is not blank.
func luksBySecondHeader(r *io.SectionReader) (string, error) {
	_, err := luks.Read(r)
	var readError *fs.PathError
	switch {
	case errors.Is(err, luks.ErrNone):
		return "", nil
	case errors.As(err, &readError):
		return "", err
	}
	return luksType, nil
}

// decideOnArray decides about the volume on an array that has just started, if there is one.
func (w *Work) decideOnArray(name string, e extent) error {
	for _, v := range w.encrypted {
		if *v.Device != arrayDir+name {
			continue
		}
		if err := v.decide(e); err != nil {
			return w.fail(v, err)
		}
	}
	return nil
}

// setUpEncrypted opens a volume, and then decides about the filesystem in it.
func (w *Work) setUpEncrypted(v *encrypted) error {
	if len(v.key) == 0 {
		v.key = generateKey()
	}
	// The key is on STATE BEFORE a header needs it.
	if err := w.host.storeKey(v.Name, v.key); err != nil {
		return fmt.Errorf("cannot store the key: %w", err)
	}
	w.host.Settle()
	if err := with(v.device, os.O_RDWR, v.write); err != nil {
		return err
	}
	w.host.Settle()
	device, err := w.host.openMapping(v.Name, v.device, v.mapping)
	if err != nil {
		return err
	}
	w.host.Settle()
	i := slices.IndexFunc(w.volumes, func(f volume) bool { return slices.Contains(mappedNames(v.Name), f.Device) })
	if i < 0 {
		return nil
	}
	f := &w.volumes[i]
	f.Device, f.size = device, v.mapping.Size
	if err := f.decide(extent{device: device, disk: device, size: f.size}); err != nil {
		return fmt.Errorf("the open volume: %w", err)
	}
	return nil
}

// write formats a new volume, and gives an existing one the second header that a power cut
// may have left out.
func (v *encrypted) write(d *disk.Disk) error {
	if v.header != nil {
		return v.header.Repair(d)
	}
	err := luks.Format(d, d.Size, v.key, luks.Options{
		UUID: guidOr(v.UUID, gpt.RandomGUID()).String(), Label: value(v.Label), Discard: value(v.Discard),
		SectorSize: encryptionSector(d), RandomKey: !HasKeyFile(v.Luks),
	})
	if err != nil {
		return err
	}
	return v.reuse(io.NewSectionReader(d, 0, d.Size))
}

// encryptionSector is 4096 where the disk writes that much at once, as with cryptsetup.
func encryptionSector(d *disk.Disk) int {
	const large = 4096
	physical, _ := unix.IoctlGetInt(int(d.Fd()), unix.BLKPBSZGET) // small sectors work too
	if max(physical, d.Sector) >= large && d.Size%large == 0 {
		return large
	}
	return 512
}

// Encrypted returns the volumes that Apply has opened.
func (w *Work) Encrypted() []Encrypted {
	return lists.Map(w.encrypted, func(v *encrypted) Encrypted { return Encrypted{Name: v.Name, UUID: v.header.UUID, Device: *v.Device} })
}
