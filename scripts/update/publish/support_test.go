package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheEndOfGoSupportIsAnnounced(t *testing.T) {
	for _, c := range []struct{ toolchain, day, want string }{
		{"go1.26.8", "2026-11-30", ""},
		{"go1.26.8", "2026-12-05", "Go 1.26 gets no security fixes from February 2027 on"},
		{"go1.26.8", "2030-01-01", "February 2027"},
		{"go1.27.3 X:jsonv2", "2027-01-02", ""},
		{"go1.27.3", "2027-06-15", "August 2027"},
		{"go1.28rc1", "2027-06-15", ""},
		{"devel", "2027-01-02", "build with a release of Go"},
	} {
		now, err := time.Parse(time.DateOnly, c.day)
		require.NoError(t, err)
		err = checkGoSupport(c.toolchain, now)
		if c.want == "" {
			require.NoError(t, err, c)
			continue
		}
		require.ErrorContains(t, err, c.want, c)
	}
}
