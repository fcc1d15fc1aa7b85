// Package kmsg reads the kernel's log from /dev/kmsg, whose format is described in the
// kernel's Documentation/ABI/testing/dev-kmsg. dmesg prints it.
package kmsg

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/syslog"
)

// A Record is one message.
type Record struct {
	Priority syslog.Priority
	Sequence uint64
	Since    time.Duration // boot
	Text     string        // one or more lines
}

// Parse reads "6,1234,5678,-;text", which fields of a later version may follow. Lines that
// begin with a blank tell which device it is about, and are left out.
func Parse(raw string) (Record, error) {
	head, body, ok := strings.Cut(raw, ";")
	f := strings.Split(head, ",")
	if !ok || len(f) < 3 {
		return Record{}, fmt.Errorf("cannot read a kernel message: %q", raw)
	}
	priority, err1 := strconv.Atoi(f[0])
	sequence, err2 := strconv.ParseUint(f[1], 10, 64)
	since, err3 := strconv.ParseInt(f[2], 10, 64)
	if err1 != nil || err2 != nil || err3 != nil || priority < 0 || since < 0 {
		return Record{}, fmt.Errorf("cannot read a kernel message: %q", raw)
	}
	text, _, _ := strings.Cut(body, "\n")
	return Record{syslog.Priority(priority), sequence, time.Duration(since) * time.Microsecond, unescape(text)}, nil
}

// unescape turns \x0a and the like back into bytes, but for those that a terminal would
// obey.
func unescape(s string) string {
	if !strings.Contains(s, `\x`) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if strings.HasPrefix(s[i:], `\x`) && i+4 <= len(s) {
			code, err := strconv.ParseUint(s[i+2:i+4], 16, 8)
			if err == nil && (code == '\n' || code == '\t' || code == '\\' || code >= 0x80) {
				b.WriteByte(byte(code))
				i += 3
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return strings.ToValidUTF8(b.String(), "?")
}
