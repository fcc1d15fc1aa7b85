package execute_test

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file tests what a transaction observes instead of assuming it.

// Sockets gives each server a port for control at once, and the port of its image when it works.
func (n *node) Sockets(_ context.Context, c *state.Container) (s state.Sockets, err error) {
	b := n.find(c.ID)
	if b == nil || !b.runs() || slices.Contains(n.workers, b.Service) {
		return s, nil
	}
	s.Open = []string{"9100/tcp"}
	if slices.Contains(n.unchecked, b.Service) {
		s.Declared = []string{"3000/tcp"}
	}
	if n.works(b) && (n.isFollower == nil || !n.isFollower(b)) {
		s.Open = append(s.Open, "3000/tcp")
	}
	return s, nil
}

func (n *node) Contacts(context.Context) (entrance.Contacts, error) { return n.contacts, nil }

func (n *node) KeepFiles(_ context.Context, c *state.Container, _ bool) (string, error) {
	return n.unmounted[c.Service], n.call()
}

// WroteBetween goes by the last write to a file, as the times of files do.
func (n *node) WroteBetween(_ []string, _, to time.Time) bool {
	return n.crashWrites && (n.rewritesAfter == 0 || n.now.Sub(to) < n.rewritesAfter)
}

func (n *node) Stamp([]string) string {
	if n.isLogging {
		return n.now.String()
	}
	return ""
}

func (n *node) PostStart(_ context.Context, c *state.Container) error {
	return n.onBox("post_start", c, func(b *box) { b.hooksRanAt = b.start })
}

func (n *node) Retire(_ context.Context, c *state.Container) error {
	return n.onBox("retire", c, func(b *box) {
		n.check(!b.runs(), "%s is retired without a stop", b.Name)
		n.delete(b)
		n.retired = append(n.retired, b)
	})
}

func (n *node) Retired(context.Context) (all state.Containers, err error) {
	for _, b := range n.retired {
		all = append(all, &state.Container{ID: b.ID, Service: b.Service})
	}
	return all, n.call()
}

func (n *node) takeRetired(c *state.Container) *box {
	at := slices.IndexFunc(n.retired, func(b *box) bool { return b.ID == c.ID })
	b := n.retired[at]
	n.retired = slices.Delete(n.retired, at, at+1)
	return b
}

func (n *node) Unretire(_ context.Context, c *state.Container) error {
	return n.change(func() {
		b := n.takeRetired(c)
		n.check(len(n.where(func(other *box) bool { return other.Name == b.Name })) == 0, "the name %s is taken", b.Name)
		n.boxes = append(n.boxes, b)
	})
}

func (n *node) RemoveRetired(_ context.Context, c *state.Container) error {
	if n.keepsRetired {
		return errEngine
	}
	return n.change(func() { n.takeRetired(c) })
}

func (n *node) ids() (all []string) {
	for _, b := range n.boxes {
		all = append(all, b.ID)
	}
	slices.Sort(all)
	return all
}

func TestAnInnerServerWorksOnlyWhenThePortOfItsImageIsOpen(t *testing.T) {
	for _, flaw := range []flaw{sound, sick} {
		u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, flaw })
		u.unchecked = []string{"app"}
		err := u.try(t.Context())
		if flaw == sick {
			require.ErrorContains(t, err, "service app has not opened its port 3000 in time")
			continue
		}
		require.NoError(t, err)
		require.True(t, u.works(u.of("app")[0]), "it has passed in the middle of its migration")
	}
}

func TestADeployThatIsNoTransactionWaitsForAnInnerPortToo(t *testing.T) {
	s := newStory(t)
	s.unchecked = []string{"web"}
	_, request := s.next(web, func(d *definition) { d.version, d.flaw = 2, sick })
	require.ErrorContains(t, s.try(t.Context(), request), "service web has not opened its port 3000")
}

func TestAServiceWithoutAPortWorksOnlyWhenItHasComeToRest(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	u.unchecked, u.workers = []string{"app"}, []string{"app"}
	const migration = 2 * time.Minute
	u.activity = func(b *box) state.Activity {
		if b.Service != "app" || b.format() != 2 {
			return state.Activity{}
		}
		return state.Activity{Bytes: uint64(min(u.now.Sub(b.StartedAt), migration).Seconds()) << 20}
	}
	require.NoError(t, u.try(t.Context()))
	require.Greater(t, u.now.Sub(u.of("app")[0].StartedAt), migration)
	require.Empty(t, u.record.Trial.Doubts)
}

func TestAServiceThatIsAlwaysBusyOpensSoonAndIsNamed(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	u.unchecked, u.workers = []string{"app"}, []string{"app"}
	u.activity = func(b *box) state.Activity { return state.Activity{CPU: u.now.Sub(b.StartedAt)} }
	require.NoError(t, u.try(t.Context()))
	require.Less(t, u.now.Sub(u.of("app")[0].StartedAt), time.Minute)
	notes, err := u.executor().ReportCrashes(t.Context(), u.trial)
	require.NoError(t, err)
	require.Contains(t, notes[0], "service app was still busy")
}

func TestAMigrationThatIsSkippedAfterItsCrashFailsTheUpgrade(t *testing.T) {
	for _, wrote := range []bool{false, true} {
		u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, stumbles })
		u.crashWrites, u.trial.Services[migrate].Changed = wrote, false
		err := u.try(t.Context())
		if wrote {
			require.ErrorContains(t, err, "service app has exited with code 3 after it had changed the data")
		} else {
			require.NoError(t, err)
		}
	}
}

func TestAChangedWorkerReachesTheOutsideOnlyWhenAllElseWorks(t *testing.T) {
	for _, flaw := range []flaw{sound, sick, crashes} {
		u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw, f[proxy].version = 2, flaw, 2 })
		u.workers = []string{"proxy"}
		u.meanwhile = func() {
			for _, b := range u.of("proxy") {
				require.False(t, b.runs() && !b.isCutOff && !u.works(u.of("app")[0]), "it can fetch work")
			}
		}
		err := u.try(t.Context())
		u.meanwhile()
		require.Equal(t, flaw == sound, err == nil, err)
	}
}

func TestAServerMayWaitForTheMigrationOfAWorker(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[proxy].version = 2, 2 })
	u.workers = []string{"proxy"}
	hasMigrated := false
	u.isBlocked = func(b *box) bool {
		hasMigrated = hasMigrated || slices.ContainsFunc(u.of("proxy"), func(w *box) bool { return w.runs() && w.format() == 2 })
		return b.Service == "app" && b.format() == 2 && !hasMigrated
	}
	require.NoError(t, u.try(t.Context()))
	require.NoError(t, u.end(t.Context(), true, spec.Recreate))
	require.Empty(t, u.difference(u.next.file, true))
	require.False(t, u.of("proxy")[0].isCutOff)
}

func TestTheLastSentenceComesFromWhatWasObserved(t *testing.T) {
	fail := func(meanwhile func(upgrade)) string {
		u := newUpgrade(t, sickDatabase)
		require.Error(t, u.try(t.Context()))
		meanwhile(u)
		require.NoError(t, u.end(t.Context(), false, spec.Revert))
		return u.record.Transaction.Outcome()
	}
	const promise = "no acknowledged write is lost"
	require.Contains(t, fail(func(upgrade) {}), promise)
	mail := entrance.Peer{Service: "app", Address: netip.MustParseAddrPort("203.0.113.7:993")}
	for want, meanwhile := range map[string]func(upgrade){
		"service app has connected to 203.0.113.7:993": func(u upgrade) { u.contacts.Peers = []entrance.Peer{mail} },
		"does not know all outside servers":            func(u upgrade) { u.contacts.IsIncomplete = true },
		"service db got new containers":                func(u upgrade) { u.retired = nil },
		"the old version did not work yet":             func(u upgrade) { u.isBlocked = func(b *box) bool { return b.Service == "db" } },
	} {
		outcome := fail(meanwhile)
		require.Contains(t, outcome, want)
		require.NotContains(t, outcome, promise)
	}
}

func TestARestartAndABootRunThePostStartHooks(t *testing.T) {
	s := newStory(t)
	request := s.request(s.assigned, spec.Repair, file{})
	hooked := *request.Services[proxy].Service
	hooked.Definition = project.Definition{"post_start": json.RawMessage(`[{"command": ["warm-up"]}]`)}
	request.Services[proxy].Service = &hooked
	b := s.of("proxy")[0]
	require.NoError(t, s.executor().Restart(t.Context(), request, project.Restart{Containers: []string{b.Name}}))
	require.Equal(t, b.start, b.hooksRanAt)

	s.cutPower()
	require.NoError(t, s.start(b)) // as its restart policy does
	request.Purpose = spec.Boot
	_, err := s.executor().Converge(t.Context(), request)
	require.NoError(t, err)
	require.Equal(t, b.start, b.hooksRanAt)
}

func TestAGoodUpgradeNamesTheDataThatWasInNoMount(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version = 2 })
	u.unmounted = map[string]string{"app": "/strays/app"}
	require.NoError(t, u.try(t.Context()))
	notes, err := u.executor().ReportCrashes(t.Context(), u.trial)
	require.NoError(t, err)
	require.Len(t, notes, 1)
	require.Contains(t, notes[0], "that data is in /strays/app")
}

func TestAWorkerThatCrashesOnTheDataGetsNoFurtherRun(t *testing.T) {
	u := newUpgrade(t, func(f *file) { f[app].version, f[app].flaw = 2, stumbles })
	u.crashWrites, u.trial.Services[migrate].Changed, u.workers = true, false, []string{"app"}
	u.isBlocked = func(b *box) bool { return b.Service == "app" && b.format() == 2 }
	require.ErrorContains(t, u.try(t.Context()), "service app has exited with code 3 after it had changed the data")
	require.Less(t, u.now.Sub(u.of("app")[0].StartedAt), time.Second)
}

func TestADeployAndItsRevertNameTheDataThatWasInNoMount(t *testing.T) {
	s := newStory(t)
	s.unmounted = map[string]string{"proxy": "/strays/proxy"}
	_, request := s.next(proxy, func(d *definition) { d.version, d.flaw = 2, crashes })
	require.Error(t, s.try(t.Context(), request))
	require.Contains(t, s.record.Unreported[0], "that data is in /strays/proxy")
	notes, err := s.goBack()
	require.NoError(t, err)
	require.Equal(t, s.record.Unreported, notes)
	for _, want := range [][]string{notes, nil} {
		reported, err := s.executor().ReportCrashes(t.Context(), s.request(s.assigned, spec.Repair, file{}))
		require.NoError(t, err)
		require.Equal(t, want, reported)
	}
}
