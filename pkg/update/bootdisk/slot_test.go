package bootdisk

import (
	"fmt"
	"strings"
	"testing"
)

// slotOf reads a UKI's name without "corebox_", and then the words of its record. "-" has no UKI.
func slotOf(text string) *slot {
	s := &slot{}
	if text == "-" {
		return s
	}
	name, words, _ := strings.Cut(text, " ")
	status, fallback := strings.CutSuffix(words, " fallback")
	s.file.Name, s.image.Kernel, s.image.Version = "corebox_"+name, true, name[:1]
	s.record = record{Status: Status(status), Fallback: fallback}
	return s
}

func TestWhatTheNamesOfTheSlotsMean(t *testing.T) {
	for _, test := range []struct{ running, other, want string }{ // both statuses, and the names in the order of booting
		{"1+2-1.efi good", "-", "good empty: 1+3.efi"},
		{"1+2-1.efi good", "2.staged", "good staged: 1+3.efi 2.staged"},
		{"1+2-1.efi good", "2.failed", "good failed: 1+3.efi 2.failed"},
		{"1.efi good", "2+3-0.efi trial", "good trial: 2+3-0.efi 1.efi"},
		{"1.efi good", "2.efi trial", "good trial: 2+3-0.efi 1.efi"},
		{"1.efi good", "2+0-3.efi trial", "good failed: 1+3.efi 2.failed"},
		{"2+2-1.efi trial", "1.efi good", "trial good: 2+2-1.efi 1.efi"},
		{"2.failed", "1+3.efi good", "failed good: 1+3.efi 2.failed"},
		{"2.failed", "1.failed", "failed failed: 2+3.efi 1.failed"},
		{"2+2-1.efi good", "1.efi good", "good good: 2+3.efi 1.efi"},

		// A downgrade runs down the counter of the newer version.
		{"1+2-1.efi trial", "2+0-3.efi good", "trial good: 1+2-1.efi 2+0-3.efi"},
		{"1+2-1.efi good", "2+0-3.efi good fallback", "good good: 1+3.efi 2+0-3.efi"},
		{"1.efi good", "2+0-3.efi good", "good failed: 1+3.efi 2.failed"},
		{"1+2-1.efi trial", "2+0-3.efi trial", "trial failed: 1+2-1.efi 2.failed"},

		// A rename by hand outweighs the record.
		{"1+2-1.efi good", "2+3.efi failed", "good trial: 2+3-0.efi 1.efi"},

		// An earlier release blesses without a record.
		{"2+3.efi trial", "1.efi good", "good good: 2+3.efi 1.efi"},
		{"2+2-1.efi good", "1+3.efi trial", "good good: 2+3.efi 1.efi"},

		// The image builder writes no records.
		{"2+2-1.efi", "1+3.efi", "trial good: 2+2-1.efi 1.efi"},
		{"2+2-1.efi", "1.efi good", "trial good: 2+2-1.efi 1.efi"},
		{"2+3.efi", "1+3.efi", "good good: 2+3.efi 1.efi"},
		{"1+2-1.efi", "2+3.efi", "good trial: 2+3-0.efi 1.efi"},
		{"2+2-1.efi", "1.failed", "good failed: 2+3.efi 1.failed"},
	} {
		running, other := slotOf(test.running), slotOf(test.other)
		running.status, other.status = statuses(running, other)
		first, second := order(running, other)
		got := fmt.Sprintf("%s %s: %s", running.status, other.status, first.firstName())
		if second.status != Empty {
			got += " " + second.secondName(first)
		}
		if got = strings.ReplaceAll(got, "corebox_", ""); got != test.want {
			t.Errorf("%s beside %s: got %s, want %s", test.running, test.other, got, test.want)
		}
	}
}
