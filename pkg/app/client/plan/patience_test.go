package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARestoreGetsTheTimeThatItsServiceNeeds(t *testing.T) {
	for name, test := range map[string]struct {
		timeout time.Duration
		check   string
		bytes   int64
		want    time.Duration
	}{
		"a short timeout":   {45 * time.Second, `{}`, 0, 5 * time.Minute},
		"a long timeout":    {20 * time.Minute, `{}`, 0, 20 * time.Minute},
		"a patient check":   {time.Minute, `{"start_period": "10m0s", "interval": "6s", "retries": 20}`, 0, 12 * time.Minute},
		"much data":         {time.Minute, `{}`, 10 << 30, 15 * time.Minute},
		"more than a turn":  {time.Minute, `{}`, 1 << 40, time.Hour},
		"an unending check": {time.Minute, `{"interval": "1000h", "retries": 999999999}`, 0, time.Hour},
	} {
		services := []project.Service{service("db", "1", "healthcheck", test.check).Service}
		require.Equal(t, test.want, TimeForRestore(rollout.Revision{Timeout: test.timeout}, services, test.bytes), name)
	}
}

func TestWhatAFailedRestoreBlames(t *testing.T) {
	for reason, want := range map[string]Culprit{
		"service db has exited with code 1":                                                   Data,
		"not healthy in time: service db keeps restarting: it has exited with code 1":         Data,
		"service db is unhealthy: no such table":                                              Data,
		"not healthy in time: service db is unhealthy":                                        Time,
		"service db has not passed its health check in time":                                  Time,
		"service db has exited with code 137, and one of its processes had run out of memory": Circumstances,
		"service db " + project.CannotStart + ": the port is in use":                          Circumstances,
		"cannot get the image of service db":                                                  Circumstances,
	} {
		require.Equal(t, want, CulpritOf(reason, false), reason)
	}
	require.Equal(t, Time, CulpritOf("service db is unhealthy", true))
	require.Empty(t, MoreTime(time.Hour))
}
