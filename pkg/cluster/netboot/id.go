package netboot

import (
	"encoding/hex"
	"fmt"
	"net"
	"slices"
	"strings"
	"uuid"
)

// An ID names a host by its MAC address or its SMBIOS UUID, in lower case.
type ID string

const (
	macSize  = 6
	uuidSize = 16
)

// ParseID accepts the forms in which labels, BMCs and switches show a MAC address or a UUID.
func ParseID(text string) (ID, error) {
	digits := strings.NewReplacer(":", "", "-", "", ".", "").Replace(text)
	raw, err := hex.DecodeString(digits)
	var id ID
	switch {
	case err == nil && len(raw) == macSize:
		id = macID(raw)
	case err == nil && len(raw) == uuidSize:
		id = uuidID(raw)
	default:
		return "", fmt.Errorf("invalid host %.60q: give a MAC address such as 52:54:00:12:34:56, or a UUID", text)
	}
	if id == "" {
		return "", fmt.Errorf("invalid host %.60q: that does not identify a single host", text)
	}
	return id, nil
}

// macID returns "" for what is not the address of one Ethernet card.
func macID(raw []byte) ID {
	const multicast = 1
	if len(raw) != macSize || raw[0]&multicast != 0 || slices.Max(raw) == 0 {
		return ""
	}
	return ID(net.HardwareAddr(raw).String())
}

// uuidID returns "" for the values that firmware has in place of a UUID.
func uuidID(raw []byte) ID {
	const amiDefault = "03000200-0400-0500-0006-000700080009"
	id := ID(uuid.UUID(raw).String())
	if slices.Max(raw) == 0 || slices.Min(raw) == 0xff || id == amiDefault {
		return ""
	}
	return id
}

// wireUUID decodes DHCP's option 97 (RFC 4578, 2.3), or returns "". As in SMBIOS, the first
// three fields are little-endian.
func wireUUID(option []byte) ID {
	if len(option) != 1+uuidSize || option[0] != 0 {
		return ""
	}
	raw := slices.Clone(option[1:])
	slices.Reverse(raw[:4])
	slices.Reverse(raw[4:6])
	slices.Reverse(raw[6:8])
	return uuidID(raw)
}
