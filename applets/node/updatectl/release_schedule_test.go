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
		"paused, until 'resume' opens it to every node":                                     {Start: now, Paused: true, PausedAt: now},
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

func TestListShowsWhereARollbackLeadsNow(t *testing.T) {
	m := manifest.Manifest{Releases: make([]manifest.Release, 3)}
	m.Releases[0].Image.Version = "1"
	for i, version := range []string{"2", "3"} {
		r := &m.Releases[i+1]
		r.Image.Version, r.Withdrawn = version, "bad"
		r.Rollback = &manifest.Rollback{To: map[string]string{"stable": m.Releases[i].Image.Version}}
	}
	if got := listReleases(m, "3")[0].channels(); got != "withdrawn: bad (rolled back to 1)" {
		t.Errorf("after two rollbacks: %s", got)
	}
	m.Releases[0].Withdrawn = "bad"
	if got := listReleases(m, "3")[0].channels(); got != "withdrawn: bad" {
		t.Errorf("without a target: %s", got)
	}
}
