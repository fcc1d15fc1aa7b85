package agent

import (
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/internal/lock"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

const alertsDir = "../../../docs/prometheus/"

// allMetrics is the page of a node that waits for a lock.
func allMetrics() string {
	b := board{gauges: gauges{lock: lock.Holder{Name: "n1", Since: time.Now()}, released: time.Now()}}
	page := httptest.NewRecorder()
	b.metrics(page, nil)
	return page.Body.String()
}

func TestAlertsUseMetricsThatExist(t *testing.T) {
	rules, err := os.ReadFile(alertsDir + "update-alerts.yml")
	require.NoError(t, err)
	page := allMetrics()
	wanted := regexp.MustCompile(`corebox_update_\w+`).FindAllString(string(rules), -1)
	reasons := regexp.MustCompile(`reason=~"(.*?)"`).FindStringSubmatch(string(rules))[1]
	for reason := range strings.SplitSeq(reasons, "|") {
		wanted = append(wanted, `corebox_update_waiting_seconds{reason="`+reason+`"}`)
	}
	for _, name := range wanted {
		if !regexp.MustCompile("\n" + regexp.QuoteMeta(name) + "[ {]").MatchString(page) {
			t.Errorf("updated has no metric %s", name)
		}
	}
}

func TestReleaseTime(t *testing.T) {
	offered := func(version string, beta, stable int64) manifest.Release {
		channels := map[string]manifest.Rollout{"beta": {Start: time.Unix(beta, 0)}, "stable": {Start: time.Unix(stable, 0)}}
		return manifest.Release{Image: payload.Image{Version: version}, Channels: channels}
	}
	m := manifest.Manifest{Releases: []manifest.Release{offered("2", 10, 20), offered("10", 30, 40)}}
	m.Pruned = []manifest.Pruned{{Version: "1.5", Offered: time.Unix(5, 0)}, {Version: "1"}}
	m = m.For(manifest.DefaultPlatform)
	for version, want := range map[string]time.Time{"1.5": time.Unix(5, 0), "1": time.Unix(10, 0), "2": time.Unix(10, 0), "10": time.Unix(30, 0), "11": {}} {
		if got := releaseTime(m, version); !got.Equal(want) {
			t.Errorf("%s was released on %v, want %v", version, got, want)
		}
	}
}

func TestWaitsAddUpByCause(t *testing.T) {
	started := time.Unix(1000, 0)
	at := func(minute int) time.Time { return started.Add(time.Duration(minute) * time.Minute) }
	var w waits
	for minute, cause := range []plan.Cause{"", plan.ForLock, plan.ForLock, "", plan.ForWindow, plan.ForLock} {
		w = w.next(started, cause, at(minute))
	}
	if w.total(plan.ForLock, at(8)) != 5*time.Minute || w.total(plan.ForWindow, at(8)) != time.Minute {
		t.Errorf("%+v", w)
	}
	if next := w.next(at(9), "", at(9)); next.total(plan.ForLock, at(10)) != 0 {
		t.Errorf("another update inherits %+v", next)
	}
}
