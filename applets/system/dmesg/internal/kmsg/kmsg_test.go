package kmsg

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for raw, want := range map[string]Record{
		"6,339,5140900,-;NET: Registered":                         {6, 339, 5140900 * time.Microsecond, "NET: Registered"},
		"30,340,5690716,-,caller=T1;udevd: x\n SUBSYSTEM=block\n": {30, 340, 5690716 * time.Microsecond, "udevd: x"},
		`4,1,0,-;caf\xc3\xa9 \x1b[31m two\x0alines; \x5cx \x`:     {4, 1, 0, "café \\x1b[31m two\nlines; \\x \\x"},
	} {
		if got, err := Parse(raw); err != nil || got != want {
			t.Errorf("Parse(%q) = %+v, %v; want %+v", raw, got, err, want)
		}
	}
	for _, raw := range []string{"", "6,1;x", "6,1,2,-", "a,1,2,-;x", "6,1,-2,-;x"} {
		if got, err := Parse(raw); err == nil {
			t.Errorf("Parse(%q) = %+v, want an error", raw, got)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`4,1,0,-;caf\xc3\xa9 \x1b[31m two\x0alines`)
	f.Fuzz(func(t *testing.T, raw string) { Parse(raw) })
}
