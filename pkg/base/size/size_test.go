package size

import (
	"math"
	"testing"
)

func TestHuman(t *testing.T) {
	for _, test := range []struct {
		bytes     uint64
		human, si string
	}{
		{0, "0", "0"},
		{999, "999", "999"},
		{1000, "1000", "1.0k"},
		{1023, "1023", "1.1k"},
		{1024, "1.0K", "1.1k"},
		{1025, "1.1K", "1.1k"},
		{1536, "1.5K", "1.6k"},
		{10 * 1024, "10K", "11k"},
		{10*1024 - 1, "10K", "11k"},
		{10*1024 + 1, "11K", "11k"},
		{999_001, "976K", "1.0M"},
		{1024*1024 - 1, "1.0M", "1.1M"},
		{12 << 20, "12M", "13M"},
		{5 << 60, "5.0E", "5.8E"},
		{math.MaxUint64, "16E", "19E"},
	} {
		if got := Human(test.bytes); got != test.human {
			t.Errorf("Human(%d) = %s, want %s", test.bytes, got, test.human)
		}
		if got := HumanSI(test.bytes); got != test.si {
			t.Errorf("HumanSI(%d) = %s, want %s", test.bytes, got, test.si)
		}
	}
}

func TestParse(t *testing.T) {
	for text, want := range map[string]uint64{
		"0": 0, "512": 512, "4K": 4096, "4k": 4096, "4KiB": 4096, "4KB": 4000, "M": 1 << 20,
		"1G": 1 << 30, "15E": 15 << 60, "18446744073709551615": math.MaxUint64,
	} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("Parse(%s) = %d, %v, want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "-1", "1.5K", "16E", "4Q", "4KK", "4 K", "18446744073709551616", "B", "+1"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %d, want an error", text, got)
		}
	}
}

func TestParseFormat(t *testing.T) {
	for text, want := range map[string]string{"1K": "3", "K": "3K", "MB": "1MB", "human-readable": "2.5K", "si": "2.5k", "1": "2500"} {
		format, err := ParseFormat(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := format(2500); got != want {
			t.Errorf("ParseFormat(%s)(2500) = %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{"0", "", "x"} {
		if _, err := ParseFormat(text); err == nil {
			t.Errorf("ParseFormat(%q) gave no error", text)
		}
	}
}
