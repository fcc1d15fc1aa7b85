package service

import (
	"testing"
	"time"
)

func TestDrainSetting(t *testing.T) {
	const invalid = -1
	for line, want := range map[string]time.Duration{
		"": DefaultDrain, "DRAIN=0s": 0, "DRAIN=0": 0, "DRAIN=1m": time.Minute,
		"DRAIN=61s": invalid, "DRAIN=-1s": invalid, "DRAIN=5": invalid, "DRAIN=yes": invalid,
	} {
		d, err := Parse("web", "PORT=80\n"+line)
		if err != nil {
			d.Drain = invalid
		}
		if d.Drain != want {
			t.Errorf("%q: got %v, %v; want %v", line, d.Drain, err, want)
		}
	}
}
