package boxd

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestContainersStayInTheUnitWithoutTheFlag(t *testing.T) {
	for own, want := range map[string]string{
		"0::/system.slice/boxd.service/engine\n":           "/system.slice/boxd.service/containers",
		"0::/user.slice/user-1000.slice/session-1.scope\n": "",
		"0::/system.slice/other.service/engine\n":          "",
		"1:cpu:/\n0::/system.slice/boxd.service/engine\n":  "",
		"": "",
	} {
		if got := delegatedCgroup(own); got != want {
			t.Errorf("in %q: got %q, want %q", own, got, want)
		}
	}
}

func TestShutdownWaitsForLongStopTimeouts(t *testing.T) {
	require.Equal(t, "EXTEND_TIMEOUT_USEC=660000000", extendTimeout(10*time.Minute))
	require.Equal(t, "EXTEND_TIMEOUT_USEC=1560000000", extendTimeout(math.MaxInt64))
}
