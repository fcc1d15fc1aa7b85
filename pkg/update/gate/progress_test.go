package gate

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

func TestProgressNamesTheFailureAndTheDeadline(t *testing.T) {
	for left, failure := range map[time.Duration]error{5 * time.Minute: errors.New("damaged"), 10 * time.Minute: lock.ErrOutage} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(t)
			h.reboot(h.capture())
			h.storeErr = failure
			var p Progress
			h.at(justBooted, func() {
				p, _ = ReadProgress(h.root)
				h.storeErr = nil
			})
			require.NoError(t, h.node().Pass(t.Context(), 5*time.Minute))
			require.Equal(t, "kvd: "+failure.Error(), p.Reason)
			require.Equal(t, left, time.Until(p.Deadline))
			_, found := ReadProgress(h.root)
			require.False(t, found, "after it has passed")
		})
	}
}

func TestSettlingReadsAsWaiting(t *testing.T) {
	h := newHost(t)
	h.reboot(h.capture())
	b := Baseline{Works: map[string]bool{"a": true, "b": true}}
	for want, other := range map[string]result{"waiting for its services to run for 10s": {young: true}, "b: failed": {problem: "failed"}} {
		h.node().reportProgress(expectation{newVersion: true}, b.judge(survey{"a": {young: true}, "b": other}), patience{})
		p, _ := ReadProgress(h.root)
		require.Contains(t, p.Reason, want)
	}
}
