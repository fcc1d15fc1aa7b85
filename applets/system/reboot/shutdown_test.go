package reboot

import (
	"testing"
	"time"
)

func TestUntil(t *testing.T) {
	now := time.Date(2026, 3, 2, 12, 0, 30, 0, time.UTC)
	for when, want := range map[string]time.Duration{
		"now": 0, "+0": 0, "+5": 5 * time.Minute, "5": 5 * time.Minute,
		"12:01": 30 * time.Second, "12:00": 24*time.Hour - 30*time.Second, "00:00": 12*time.Hour - 30*time.Second,
	} {
		if got, err := until(when, now); err != nil || got != want {
			t.Errorf("until(%s) = %v, %v; want %v", when, got, err, want)
		}
	}
	for _, when := range []string{"", "soon", "-5", "25:00", "12:00:00"} {
		if got, err := until(when, now); err == nil {
			t.Errorf("until(%q) = %v, want an error", when, got)
		}
	}
}
