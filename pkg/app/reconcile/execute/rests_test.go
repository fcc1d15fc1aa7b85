package execute_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file tests for how long a transaction keeps an application closed.

func (n *node) SetWait(w entrance.Wait) error {
	n.wait = w
	return nil
}

func (n *node) IsAskedToOpen() bool { return n.isAskedToOpen }

func (n *node) OutputSince(_ context.Context, c *state.Container, _ time.Time) string {
	if n.output == nil {
		return ""
	}
	return n.output(n.find(c.ID))
}

// newSiteUpgrade gives the service app a domain, and then a new version that uses the disk for some time after its start.
func newSiteUpgrade(t *testing.T, busyFor time.Duration) upgrade {
	s := newStoryOn(t, secondDisk)
	s.page = func(*box) project.Status { return http.StatusOK }
	s.mustDeploy(app, func(d *definition) { d.domain = "shop.test" })
	u := s.upgrade(func(f *file) { f[app].version = 2 })
	u.sleepTime = time.Second
	u.activity = func(b *box) state.Activity {
		if b.Service != "app" || b.format() != 2 {
			return state.Activity{}
		}
		return state.Activity{Bytes: uint64(min(u.now.Sub(b.StartedAt), busyFor).Seconds()) << 20}
	}
	return u
}

func (u upgrade) runOfApp() time.Duration { return u.now.Sub(u.of("app")[0].StartedAt) }

func TestASiteThatAnswersWhileItMigratesCanStillFail(t *testing.T) {
	u := newSiteUpgrade(t, time.Minute)
	u.meanwhile = func() {
		if b := u.of("app")[0]; b.format() == 2 && u.runOfApp() >= time.Minute {
			u.exit(b, 1)
		}
	}
	require.ErrorContains(t, u.try(t.Context()), "service app has exited")
}

func TestASiteThatStaysBusyOpensAfterTheTimeoutWithAWarning(t *testing.T) {
	u := newSiteUpgrade(t, time.Hour)
	require.NoError(t, u.try(t.Context()))
	require.InDelta(t, timeout.Seconds(), u.runOfApp().Seconds(), 5)
	require.Contains(t, u.record.Trial.Doubts[0], "service app was still busy")
}

func TestOnlyWorkThatGoesOnWithoutClientsShortensTheWait(t *testing.T) {
	for isOfClients, want := range map[bool]time.Duration{true: 2 * time.Minute, false: 30 * time.Second} {
		u := newSiteUpgrade(t, 2*time.Minute)
		u.pass(time.Hour)
		ofNewVersion := u.activity
		u.activity = func(b *box) state.Activity {
			if b.Service != "app" || b.format() == 2 {
				return ofNewVersion(b)
			}
			until := u.now
			if isOfClients && !u.drainedAt.IsZero() {
				until = u.drainedAt
			}
			return state.Activity{CPU: until.Sub(b.StartedAt)}
		}
		require.NoError(t, u.try(t.Context()))
		require.InDelta(t, want.Seconds(), u.runOfApp().Seconds(), 6)
	}
}

func TestAChangedWorkerKeepsAGoodUpgradeWithinFiveSeconds(t *testing.T) {
	s := newStoryOn(t, secondDisk)
	u := s.upgrade(func(f *file) { f[app].version, f[proxy].setting = 2, 1 })
	u.workers, u.trial.Services[migrate].Changed, u.sleepTime = []string{"proxy"}, false, 250*time.Millisecond
	require.NoError(t, u.try(t.Context()))
	answered, worker := u.of("app")[0].workEnds, u.of("proxy")[0].StartedAt
	require.Greater(t, worker.Sub(answered), time.Second)
	require.GreaterOrEqual(t, u.now.Sub(worker), 3*time.Second)
	require.LessOrEqual(t, u.now.Sub(answered), 5*time.Second)
}

func TestWhatOurRequestsCauseIsNoWork(t *testing.T) {
	u := newSiteUpgrade(t, 0)
	var requests uint64
	u.page = func(*box) project.Status {
		requests++
		return http.StatusOK
	}
	u.activity = func(*box) state.Activity { return state.Activity{Bytes: requests << 30} }
	require.NoError(t, u.try(t.Context()))
	require.LessOrEqual(t, u.runOfApp(), 5*time.Second)
	require.Empty(t, u.record.Trial.Doubts)
}

func TestASiteHasToAnswerAfterItsWorkToo(t *testing.T) {
	u := newSiteUpgrade(t, time.Minute)
	u.page = func(b *box) project.Status {
		if b.format() == 2 && u.runOfApp() >= time.Minute {
			return http.StatusInternalServerError
		}
		return http.StatusOK
	}
	require.ErrorContains(t, u.try(t.Context()), "responds with 500")
}

func TestAMigrationThatFailsInALoopGetsOneTimeoutAndIsShown(t *testing.T) {
	u := newSiteUpgrade(t, time.Hour)
	u.isBlocked = func(b *box) bool { return b.Service == "app" && b.format() == 2 }
	u.output = func(b *box) string { return map[string]string{"app": "the migration has failed\n"}[b.Service] }
	require.Error(t, u.try(t.Context()))
	require.InDelta(t, timeout.Seconds(), u.runOfApp().Seconds(), 10)
	require.Equal(t, "service app has not passed its health check", u.wait.Reason)
	require.Contains(t, u.wait.Lines, "app | the migration has failed")
}

func TestTheOwnerCanOpenAnApplicationThatWaits(t *testing.T) {
	for name, u := range map[string]upgrade{"it is busy": newSiteUpgrade(t, time.Hour), "a check fails": newUpgrade(t, sickDatabase)} {
		began := u.now
		u.trial.Services[migrate].Changed = false
		u.meanwhile = func() { u.isAskedToOpen = u.now.Sub(began) > time.Minute }
		require.NoError(t, u.try(t.Context()), name)
		require.Less(t, u.now.Sub(began), 2*time.Minute, name)
		require.Contains(t, u.record.Trial.Doubts[0], "opened on request", name)
		require.NoError(t, u.end(t.Context(), true, spec.Recreate), name)
		require.False(t, u.isClosed, name)
	}
	u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, crashes })
	u.isAskedToOpen = true
	require.ErrorContains(t, u.try(t.Context()), "service app has exited")
}
