package installer

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// networkEntries returns how many entries at the start of a boot order boot from the network.
// Hosters start their rescue systems that way, so those entries have to stay first.
func (v variables) networkEntries(order [][]byte) (int, error) {
	for i, entry := range order {
		if len(entry) < 2 {
			return i, nil
		}
		option, err := v.read(entryName(binary.LittleEndian.Uint16(entry)))
		if err != nil || !bootsFromNetwork(option) {
			return i, err
		}
	}
	return len(order), nil
}

// StartedFromNetwork reports whether the firmware, whose EFI variables are in dir, has started this boot from the network.
func StartedFromNetwork(dir string) bool {
	current, _ := variables(dir).read("BootCurrent") // a BIOS has none
	found, _ := variables(dir).networkEntries([][]byte{current})
	return found > 0
}

// bootsFromNetwork decodes a load option (UEFI specification, sections 3.1.3 and 10.3). Some
// firmware has only a vendor's device path for its cards, so the title counts too.
func bootsFromNetwork(option []byte) bool {
	const titleAt, messaging, media, hardDrive = 6, 3, 4, 1
	const mac, ipv4, ipv6, uri = 11, 12, 13, 24
	var title []byte
	rest := option[min(titleAt, len(option)):]
	for ; len(rest) >= 2 && !bytes.HasPrefix(rest, []byte{0, 0}); rest = rest[2:] {
		title = append(title, rest[0])
	}
	words := strings.ToUpper(string(title))
	found := slices.ContainsFunc([]string{"PXE", "IPV4", "IPV6", "NETWORK", "NIC "}, func(word string) bool { return strings.Contains(words, word) })
	for path := rest[min(2, len(rest)):]; len(path) >= 4; {
		kind, subtype, length := path[0], path[1], int(binary.LittleEndian.Uint16(path[2:]))
		switch {
		case kind == media && subtype == hardDrive: // also one on iSCSI
			return false
		case kind == 0x7f, length < 4, length > len(path):
			return found
		case kind == messaging:
			found = found || slices.Contains([]byte{mac, ipv4, ipv6, uri}, subtype)
		}
		path = path[length:]
	}
	return found
}
