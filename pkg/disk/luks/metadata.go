package luks

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/dm"
)

const (
	cipherName  = "aes-xts-plain64"
	discardFlag = "allow-discards"
)

// metadata is the JSON of a header. The keys of its maps are numbers.
type metadata struct {
	Keyslots map[string]keyslot `json:"keyslots"`
	Tokens   object             `json:"tokens"`
	Segments map[string]segment `json:"segments"`
	Digests  map[string]digest  `json:"digests"`
	Config   settings           `json:"config"`
}

type settings struct {
	JSONSize     int64    `json:"json_size,string"`
	KeyslotsSize int64    `json:"keyslots_size,string"`
	Flags        []string `json:"flags,omitempty"`
	Requirements struct {
		Mandatory []string `json:"mandatory"`
	} `json:"requirements,omitzero"`
}

// A segment is a range of the device that holds data.
type segment struct {
	Type       string    `json:"type"`
	Offset     int64     `json:"offset,string"`
	Size       string    `json:"size"` // in bytes, or "dynamic" for the rest of the device
	IVTweak    uint64    `json:"iv_tweak,string"`
	Encryption string    `json:"encryption"`
	SectorSize int64     `json:"sector_size"`
	Integrity  *struct{} `json:"integrity,omitempty"`
}

// Discards reports whether the volume passes discard requests to its device.
func (h *Header) Discards() bool { return slices.Contains(h.metadata.Config.Flags, discardFlag) }

// mapping describes the volume's only segment, without the key, and returns its number.
func (h *Header) mapping(deviceSize int64) (c dm.Crypt, number string, err error) {
	m := h.metadata
	if required := m.Config.Requirements.Mandatory; len(required) > 0 {
		return c, "", fmt.Errorf("not supported: the volume requires %.60q; if it is being reencrypted, let cryptsetup finish", required[0])
	}
	if len(m.Segments) != 1 {
		return c, "", fmt.Errorf("not supported: the volume has %d segments", len(m.Segments))
	}
	number = slices.Collect(maps.Keys(m.Segments))[0]
	s := m.Segments[number]
	size, err := h.sizeOf(s, deviceSize)
	if err != nil {
		return c, "", err
	}
	return dm.Crypt{
		Cipher: cipherName, IVOffset: s.IVTweak, Offset: s.Offset, Size: size,
		Options: append(kernelOptions(m.Config.Flags), "sector_size:"+strconv.FormatInt(s.SectorSize, 10)),
	}, number, nil
}

// DataSize returns the size of the open volume on a device of some bytes.
func (h *Header) DataSize(deviceSize int64) (int64, error) {
	c, _, err := h.mapping(deviceSize)
	return c.Size, err
}

// sizeOf checks a segment, and returns the bytes that it has on a device.
func (h *Header) sizeOf(s segment, deviceSize int64) (int64, error) {
	headers, keyslots := 2*int64(h.fields.Size), h.metadata.Config.KeyslotsSize
	behindKeyslots := keyslots >= 0 && s.Offset >= headers && s.Offset-headers >= keyslots
	switch {
	case s.Type != "crypt" || s.Encryption != cipherName:
		return 0, fmt.Errorf("not supported: the cipher %.60q; use %s", s.Encryption, cipherName)
	case s.Integrity != nil:
		return 0, errors.New("not supported: a volume with dm-integrity")
	case !slices.Contains([]int64{512, 1024, 2048, 4096}, s.SectorSize):
		return 0, fmt.Errorf("not supported: sectors of %d bytes", s.SectorSize)
	case !behindKeyslots || s.Offset%sectorSize != 0:
		return 0, errors.New("not supported: a detached header, or data at an invalid offset")
	}
	available := deviceSize - s.Offset
	size := available - available%s.SectorSize
	if s.Size != "dynamic" {
		fixed, err := strconv.ParseInt(s.Size, 10, 64)
		if err != nil || fixed%s.SectorSize != 0 {
			return 0, errors.New("the LUKS header is damaged: the size of the data is invalid")
		}
		size = fixed
	}
	if size <= 0 || size > available {
		return 0, errors.New("the device is too small for the volume")
	}
	return size, nil
}

// kernelOptions translates the flags that 'cryptsetup --persistent' stores. Like cryptsetup, it
// skips unknown ones.
func kernelOptions(flags []string) (options []string) {
	for _, known := range []string{discardFlag, "same-cpu-crypt", "submit-from-crypt-cpus", "no-read-workqueue", "no-write-workqueue", "high_priority"} {
		if slices.Contains(flags, known) {
			options = append(options, strings.ReplaceAll(known, "-", "_"))
		}
	}
	return options
}
