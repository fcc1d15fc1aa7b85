package kvctl

import "testing"

func TestLeaseSeconds(t *testing.T) {
	for text, want := range map[string]int64{"60": 60, "-1": -1, "90s": 90, "1d1h": 90000, "1500ms": 0, "-1m": 0, "x": 0} {
		got, err := leaseSeconds(text)
		if got != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d, %v, want %d", text, got, err, want)
		}
	}
}
