package blkid

import (
	"cmp"
	"strings"
	"unicode/utf16"
)

// jolietLabel returns the label of an ISO 9660 filesystem as it was given. The primary
// descriptor may hold config-2 as CONFIG_2; Joliet's holds it unchanged, but only 16 characters.
func jolietLabel(r reader, primary string) string {
	const first, last, supplementary, terminator = 17, 32, 2, 255
	for sector := int64(first); sector < last; sector++ {
		d := r.at(sector*2048, 2048)
		if string(d[1:6]) != "CD001" || d[0] == terminator {
			break
		}
		if d[0] != supplementary || string(d[88:90]) != "%/" {
			continue
		}
		var units [16]uint16
		for i := range units {
			units[i] = uint16(d[40+2*i])<<8 | uint16(d[41+2*i])
		}
		label := strings.TrimRight(string(utf16.Decode(units[:])), " \x00")
		if len(label) == len(units) && len(primary) > len(units) {
			label += primary[len(units):]
		}
		return cmp.Or(label, primary)
	}
	return primary
}
