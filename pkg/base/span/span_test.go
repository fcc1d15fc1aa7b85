package span

import (
	"math"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"5": 5 * time.Second, "0.5": time.Second / 2, "10s": 10 * time.Second, "3m": 3 * time.Minute, "1.5h": 90 * time.Minute,
		"1d": 24 * time.Hour, "0": 0, "1e3": 1000 * time.Second, "infinity": math.MaxInt64, "1000000000000d": math.MaxInt64,
	} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("Parse(%s) = %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "s", "-1", "5x", "nan", "5 m"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("Parse(%q) = %v, want an error", text, got)
		}
	}
}
