package gpt

import (
	"encoding/binary"
	"fmt"
	"strings"
	"uuid"
)

// A GUID names a disk, a partition or a partition's type. Its bytes are in the order in
// which they are printed; a table on disk holds the first three groups little-endian.
type GUID [16]byte

// Types of the Discoverable Partitions Specification.
var (
	ESP    = GUID{0xc1, 0x2a, 0x73, 0x28, 0xf8, 0x1f, 0x11, 0xd2, 0xba, 0x4b, 0x00, 0xa0, 0xc9, 0x3e, 0xc9, 0x3b}
	Root   = GUID{0x4f, 0x68, 0xbc, 0xe3, 0xe8, 0xcd, 0x4d, 0xb1, 0x96, 0xe7, 0xfb, 0xca, 0xf9, 0x84, 0xb7, 0x09} // x86-64
	Verity = GUID{0x2c, 0x73, 0x57, 0xed, 0xeb, 0xd2, 0x46, 0xd9, 0xae, 0xc1, 0x23, 0xd4, 0x37, 0xec, 0x2b, 0xf5} // of Root
	Var    = GUID{0x4d, 0x21, 0xb0, 0x16, 0xb5, 0x34, 0x45, 0xc2, 0xa9, 0xfb, 0x5c, 0x16, 0xe0, 0x91, 0xfd, 0x2d}
)

// ParseGUID reads the form 4d21b016-b534-45c2-a9fb-5c16e091fd2d, in either case.
func ParseGUID(s string) (GUID, error) {
	id, err := uuid.Parse(s)
	if err != nil || !strings.EqualFold(id.String(), s) { // Parse takes other forms too
		return GUID{}, fmt.Errorf("cannot read %q as a GUID: it is not of the form 8-4-4-4-12", s)
	}
	return GUID(id), nil
}

// RandomGUID returns a GUID of version 4.
func RandomGUID() GUID { return GUID(uuid.NewV4()) }

// String prints in lower case, as Linux does in PARTUUID.
func (g GUID) String() string { return uuid.UUID(g).String() }

// swapped converts between the printed order and the one on disk; it is its own inverse.
func (g GUID) swapped() GUID {
	binary.LittleEndian.PutUint32(g[0:], binary.BigEndian.Uint32(g[0:]))
	binary.LittleEndian.PutUint16(g[4:], binary.BigEndian.Uint16(g[4:]))
	binary.LittleEndian.PutUint16(g[6:], binary.BigEndian.Uint16(g[6:]))
	return g
}
