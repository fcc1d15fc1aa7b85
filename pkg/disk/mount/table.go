package mount

import (
	"strconv"
	"strings"
)

// An Entry is a line of /etc/fstab or /proc/self/mounts (fstab(5)).
type Entry struct{ Source, Target, Type, Options string }

// ParseTable reads either file. Lines that have no target are passed over.
func ParseTable(text string) []Entry {
	var entries []Entry
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 || strings.HasPrefix(f[0], "#") {
			continue
		}
		for i := range f {
			f[i] = unescape(f[i])
		}
		f = append(f, "", "")
		e := Entry{Source: f[0], Target: f[1], Type: f[2], Options: f[3]}
		if len(e.Target) > 1 {
			e.Target = strings.TrimRight(e.Target, "/")
		}
		entries = append(entries, e)
	}
	return entries
}

// unescape turns \040 into a blank; that is how names with blanks are written.
func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+4 <= len(s) {
			if code, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(code))
				i += 3
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}
