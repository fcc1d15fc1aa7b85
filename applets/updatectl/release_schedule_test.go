package updatectl

import (
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestDescribeRollout(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ramp := []manifest.Wave{{Seconds: 3600, Percent: 10}, {Seconds: 7200, Percent: 100}}
	for want, rollout := range map[string]manifest.Rollout{
		"every node now": {Start: now},
		"0% of the nodes now; every node by 01:00":                                          {Start: now.Add(time.Hour)},
		"0.5% of the nodes now; and no more until the next 'promote'":                       {Start: now, Waves: []manifest.Wave{{Percent: 0.5}}},
		"10% of the nodes now; every node by 01:00":                                         {Start: now.Add(-time.Hour), Waves: ramp},
		"0% of the nodes now; begins 01:00; 10% of the nodes by 02:00; every node by 03:00": {Start: now.Add(time.Hour), Waves: ramp},
		"paused at 10% of the nodes, until 'resume'":                                        {Start: now.Add(-time.Hour), Waves: ramp, Paused: true, PausedAt: now},
	} {
		got := strings.NewReplacer("2030-01-01 ", "", " UTC", "").Replace(strings.Join(describeRollout(rollout, now), "; "))
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
