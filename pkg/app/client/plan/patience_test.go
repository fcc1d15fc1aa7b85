package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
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
	for reason, want := range map[errcode.Code][2]Culprit{
		errcode.Crashed:     {Data, Data},
		errcode.Unhealthy:   {Data, Time},
		errcode.OutOfMemory: {Circumstances, Circumstances},
		errcode.Other:       {Circumstances, Time},
	} {
		require.Equal(t, want, [2]Culprit{CulpritOf(reason, false), CulpritOf(reason, true)}, reason)
	}
	require.Empty(t, MoreTime(time.Hour))
}
