package fence

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

func TestATermEndsBeforeItsLease(t *testing.T) {
	term := Term{Lock: aLock(), Expires: ttl}
	require.True(t, term.Running(ttl*2/3-1))
	require.False(t, term.Running(ttl*2/3))
	require.Equal(t, ttl*9/10, term.killAt())
	require.Equal(t, 5*time.Second, Term{Lock: lockfile.Lock{TTL: 6 * time.Second}, Expires: 6 * time.Second}.killAt())
	require.False(t, Term{Lock: aLock(), Expires: ttl, Ending: true}.Running(0))
	require.False(t, Term{}.Running(0))
}

// A story is what happens to a guard, and the events that follow, as node.note writes them.
type story struct {
	prepare func(*node)
	want    string
}

func (s story) check(n *node) {
	s.prepare(n)
	events, err := n.guard()
	require.NoError(n.t, err)
	require.Equal(n.t, s.want, strings.Join(events, "; "))
}

func checkStories(t *testing.T, stories map[string]story) {
	for name, s := range stories {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { s.check(newNode(t)) }) })
	}
}

const started = "0 start: starting held; "

func TestWhenAGuardStopsItsUnits(t *testing.T) {
	const atOnce = started + "1 stop: stopping; 1 kill: stopping; 1 end:"
	changed := aLock()
	changed.Units = []string{"other.service"}
	after := func(event func(*node)) func(*node) { return func(n *node) { n.at(1, func() { event(n) }) } }
	checkStories(t, map[string]story{
		"without a renewal": {func(n *node) { n.look(30, "look") }, started + "30 look: active held; 60 stop: stopping; 60 kill: stopping; 60 end:"},
		"after one renewal": {
			after(func(n *node) { n.renew(Term{Lock: aLock(), Expires: ttl + 5*time.Second}) }), started + "65 stop: stopping; 65 kill: stopping; 65 end:",
		},
		"when the term ends":  {after(func(n *node) { n.renew(Term{Lock: aLock(), Expires: ttl, Ending: true}) }), atOnce},
		"without a term":      {after(func(n *node) { require.NoError(n.t, n.RemoveTerm()) }), atOnce},
		"with a damaged term": {after(func(n *node) { require.NoError(n.t, os.WriteFile(n.path(TermExtension), []byte("{"), 0o644)) }), atOnce},
		"for other units":     {after(func(n *node) { n.renew(Term{Lock: changed, Expires: ttl}) }), atOnce},
		"when it is told to":  {after(func(n *node) { n.stop() }), atOnce},
	})
}

func TestWhenAGuardStartsNothing(t *testing.T) {
	checkStories(t, map[string]story{
		"it comes late":             {func(*node) { time.Sleep(ttl * 2 / 3) }, "60 stop: stopping; 60 kill: stopping; 60 end:"},
		"there is no term":          {func(n *node) { require.NoError(n.t, n.RemoveTerm()) }, "0 end:"},
		"the last one had started":  {func(n *node) { n.resume(Active); n.at(1, n.stop) }, "1 stop: stopping; 1 kill: stopping; 1 end:"},
		"the last one was stopping": {func(n *node) { n.resume(Stopping) }, "0 stop: stopping; 0 kill: stopping; 0 end:"},
	})
}

func TestAGuardEndsOnlyWhenNothingRuns(t *testing.T) {
	stopping := func(prepare func(*node)) func(*node) { return func(n *node) { n.resume(Stopping); prepare(n) } }
	const stopped = "0 stop: stopping; "
	checkStories(t, map[string]story{
		"a unit that ignores SIGTERM": {stopping(func(n *node) { n.takes["stop"] = time.Hour }), stopped + "81 kill: stopping; 81 end:"},
		"a term that is extended meanwhile": {stopping(func(n *node) {
			n.takes["stop"] = 100 * time.Second
			n.at(1, func() { n.renew(Term{Lock: aLock(), Expires: 2 * ttl, Ending: true}) })
		}), stopped + "100 kill: stopping; 100 end:"},
		"a term that is removed meanwhile": {stopping(func(n *node) {
			n.takes["stop"] = time.Hour
			n.at(1, func() { require.NoError(n.t, n.RemoveTerm()) })
		}), stopped + "81 kill: stopping; 81 end:"},
		"a unit that outlives SIGKILL": {stopping(func(n *node) { n.diesAt = 3 * time.Second }), stopped + "0 kill: stopping; 3 end:"},
		"a systemd that hangs": {stopping(func(n *node) {
			n.downUntil = 100 * time.Second
			n.addContainer("ours", container{lock: "worker"})
		}), "81 kill ours: stopping; 100 kill: stopping; 100 end:"},
		"a container that outlives SIGKILL": {stopping(func(n *node) {
			n.takes["stop --no-block"] = time.Millisecond
			n.addContainer("ours", container{lock: "worker", diesAt: 3 * time.Second})
		}), stopped + "0 kill ours: stopping; 0 kill: stopping; 3 end:"},
		"other containers": {stopping(func(n *node) {
			n.addContainer("exited", container{lock: "worker", dead: true})
			n.addContainer("new", container{})
			n.addContainer("theirs", container{lock: "other"})
		}), stopped + "0 kill: stopping; 0 end with new with theirs:"},
	})
}

func TestOnlyAnEnabledUnitOutlivesItsRemovedLock(t *testing.T) {
	const (
		enabled = "WantedBy=multi-user.target\n"
		guarded = "DropInPaths=/run/systemd/generator/worker.service.d/" + lockfile.DropIn + "\n"
		stopped = "0 stop: stopping; 0 kill ours: stopping; 0 kill: stopping; 0 end:"
	)
	with := func(removed bool, properties string) func(*node) {
		return func(n *node) {
			n.renew(Term{Lock: aLock(), Expires: ttl, Ending: true, Removed: removed})
			n.resume(Active)
			n.addContainer("ours", container{lock: "worker"})
			n.properties, n.takes["stop --no-block"] = properties, time.Millisecond
		}
	}
	checkStories(t, map[string]story{
		"enabled":            {with(true, enabled), "0 end with the unit with ours:"},
		"not enabled":        {with(true, ""), stopped},
		"under another lock": {with(true, enabled+guarded), stopped},
		"the lock stays":     {with(false, enabled), stopped},
	})
}

func TestAGuardSaysWhyItStopsOrStartsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		g := &guard{Files: n.Files, lock: aLock(), term: Term{Lock: aLock(), Expires: ttl, Ending: true}}
		require.Contains(t, g.reasonToStop(n.ctx), "giving the lock up")

		require.NoError(t, n.RemoveTerm())
		log, entries := logtest.NewNullLogger()
		require.NoError(t, Guard(n.ctx, n.Files, logrus.NewEntry(log)))
		require.Contains(t, entries.LastEntry().Message, "does not hold the lock")
	})
}

func TestAnUnreadableStateMayHaveUnitsRunning(t *testing.T) {
	f := Files{Root: t.TempDir(), Name: "worker"}
	require.NoError(t, f.SetTerm(Term{}))
	require.Equal(t, Idle, f.Phase())
	require.NoError(t, os.WriteFile(f.path(stateExtension), []byte("{"), 0o644))
	require.Equal(t, Stopping, f.Phase())
}

func TestOnlyUnitsThatMayRunAreStrays(t *testing.T) {
	got := map[string][]string{}
	s := System{Systemctl: func(_ context.Context, args ...string) (string, error) {
		got[args[0]] = args[2:]
		return "Id=a\nActiveState=inactive\n\nId=b\nActiveState=activating\n\nId=c\nActiveState=failed\n", nil
	}}
	require.NoError(t, s.StopStrays(t.Context(), lockfile.Lock{Units: []string{"a.service", "b.service", "c.service"}}))
	require.Equal(t, []string{"b"}, got["stop"])
	require.Equal(t, []string{"b"}, got["reset-failed"])
}
