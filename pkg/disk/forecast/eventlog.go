package forecast

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"unicode/utf16"

	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// Event types of the TCG PC Client Platform Firmware Profile, section 10.4.1.
const (
	noAction          = 0x3
	separator         = 0x4
	variableConfig    = 0x80000001
	efiAction         = 0x80000007
	variableAuthority = 0x800000e0
)

const (
	bootManagerPCR = 4
	algSHA256      = 0xb
	guidSize       = 16
	// dbVendor is the GUID of the variable db, in the byte order of UEFI.
	dbVendor = "\xcb\xb2\x19\xd7\x3a\x3d\x96\x45\xa3\xbc\xda\xd0\x0e\x67\x65\x6f"
)

var errDamaged = errors.New("the firmware's event log is damaged, or has no SHA-256 digests")

// An event is one measurement into PCR 7.
type event struct {
	kind         uint32
	digest, data []byte
	// late says that the firmware had chosen what to boot: an authority has then verified the
	// bootloader or the kernel image, and not a driver.
	late bool
}

// A cursor reads little-endian fields. After the end of its data it returns zeros.
type cursor struct {
	rest  []byte
	short bool
}

func (c *cursor) take(n uint64) []byte {
	if n > uint64(len(c.rest)) {
		c.rest, c.short = nil, true
		return make([]byte, 8)
	}
	taken := c.rest[:n]
	c.rest = c.rest[n:]
	return taken
}

func (c *cursor) uint16() uint16 { return binary.LittleEndian.Uint16(c.take(2)) }
func (c *cursor) uint32() uint32 { return binary.LittleEndian.Uint32(c.take(4)) }
func (c *cursor) uint64() uint64 { return binary.LittleEndian.Uint64(c.take(8)) }
func (c *cursor) sized() []byte  { return c.take(uint64(c.uint32())) }

// digestSizes reads the first event of a log, which lists the TPM's banks.
func digestSizes(log *cursor) (map[uint16]uint16, error) {
	const sha1Header, versions = 4 + 4 + 20, 8
	log.take(sha1Header)
	spec := &cursor{rest: log.sized()}
	if string(spec.take(16)) != "Spec ID Event03\x00" {
		return nil, errDamaged
	}
	spec.take(versions)
	sizes := map[uint16]uint16{}
	for count := spec.uint32(); count > 0 && !spec.short; count-- {
		algorithm := spec.uint16()
		sizes[algorithm] = spec.uint16()
	}
	return sizes, nil
}

// parseLog returns the events of PCR 7 in a log of the crypto agile format.
func parseLog(data []byte) (events []event, err error) {
	log := &cursor{rest: data}
	sizes, err := digestSizes(log)
	if err != nil {
		return nil, err
	}
	for len(log.rest) > 0 {
		pcr := log.uint32()
		e := event{kind: log.uint32(), late: true}
		for count := log.uint32(); count > 0 && !log.short; count-- {
			algorithm := log.uint16()
			digest := log.take(uint64(sizes[algorithm]))
			if algorithm == algSHA256 {
				e.digest = digest
			}
		}
		e.data = log.sized()
		choosesBoot := e.kind == separator || e.kind == efiAction
		switch {
		case log.short:
			return nil, errDamaged
		case pcr == bootManagerPCR && choosesBoot:
			for i := range events {
				events[i].late = false
			}
		case pcr != tpm.SecureBootPCR || e.kind == noAction:
		case len(e.digest) != sha256.Size:
			return nil, errDamaged
		default:
			events = append(events, e)
		}
	}
	return events, nil
}

// replay returns the value of a PCR after some events.
func replay(events []event) []byte {
	var value [sha256.Size]byte
	for _, e := range events {
		value = sha256.Sum256(slices.Concat(value[:], e.digest))
	}
	return value[:]
}

// A variable is a UEFI_VARIABLE_DATA. In an authority, its value is one entry of the variable.
type variable struct {
	vendor, name string
	value        []byte
}

// variable is zero for an event that has none.
func (e event) variable() variable {
	c := &cursor{rest: e.data}
	vendor := c.take(guidSize)
	nameLength := c.uint64()
	valueLength := c.uint64()
	var name []uint16
	for ; nameLength > 0 && !c.short; nameLength-- {
		name = append(name, c.uint16())
	}
	value := c.take(valueLength)
	if c.short {
		return variable{}
	}
	return variable{vendor: string(vendor), name: string(utf16.Decode(name)), value: value}
}

// measure returns the event that the specification prescribes for a variable.
func measure(kind uint32, v variable) event {
	name := utf16.Encode([]rune(v.name))
	data := binary.LittleEndian.AppendUint64([]byte(v.vendor), uint64(len(name)))
	data = binary.LittleEndian.AppendUint64(data, uint64(len(v.value)))
	for _, unit := range name {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	data = append(data, v.value...)
	digest := sha256.Sum256(data)
	return event{kind: kind, digest: digest[:], data: data}
}

// isStandard reports whether the firmware has measured a variable as measure does.
func (e event) isStandard() bool { return bytes.Equal(measure(e.kind, e.variable()).digest, e.digest) }
