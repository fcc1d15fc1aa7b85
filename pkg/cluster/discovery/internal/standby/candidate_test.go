package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// ttl outlasts every test, by the store's clock.
const ttl = 10 * time.Minute

// A node is a candidate whose rounds, clock, systemd and guard the test steps.
type node struct {
	*candidate
	t        *testing.T
	clock    time.Duration
	restarts int
	barred   bool
	barErr   error

	state     string   // of the unit
	container bool     // one of the lock runs
	failing   string   // a verb of systemctl
	done      []string // what it has changed
}

// newNodes returns two that have queued in their order.
func newNodes(t *testing.T, store *clientv3.Client) (a, b *node) {
	a, b = newNode(t, store, "a"), newNode(t, store, "b")
	a.step()
	b.step()
	require.True(t, a.mayRun())
	require.False(t, b.mayRun())
	return a, b
}

func newNode(t *testing.T, store *clientv3.Client, name string) *node {
	n := &node{t: t, clock: time.Hour, state: "active"}
	locks := &Locks{
		Root: t.TempDir(), Node: name, Store: store, Log: storetest.Quiet(),
		System:       fence.System{Now: func() time.Duration { return n.clock }, Systemctl: n.systemctl, Runtime: func(string) fence.Runtime { return n }},
		HasContainer: func(string) bool { return n.container },
		IsBarred:     func(context.Context, string) (bool, error) { return n.barred, n.barErr },
	}
	w := wish{lock: lockfile.Lock{Name: "worker", Units: []string{"worker.service"}, TTL: ttl}, drain: InService}
	n.candidate = newCandidate(locks, w)
	n.host.last.ready = w
	return n
}

func (n *node) systemctl(_ context.Context, args ...string) (string, error) {
	switch args[0] {
	case n.failing:
		return "", errors.New("systemd refuses")
	case "show":
		return fmt.Sprintf("Id=worker.service\nLoadState=loaded\nActiveState=%s\nNRestarts=%d\n", n.state, n.restarts), nil
	}
	n.done = append(n.done, args[0])
	return "", nil
}

func (n *node) State(id string) (runtime.State, error) {
	return runtime.State{ID: id, PID: 7, Annotations: map[string]string{lockfile.Label: "worker"}}, nil
}

func (n *node) Kill(string, syscall.Signal, bool) error {
	n.done = append(n.done, "kill")
	return nil
}

func (n *node) write(path, text string) {
	path = filepath.Join(n.files.Root, path)
	require.NoError(n.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(n.t, os.WriteFile(path, []byte(text), 0o644))
}

// guardIs writes the state of the guard.
func (n *node) guardIs(phase fence.Phase) {
	n.write(lockfile.RunDir+"/worker.state", fmt.Sprintf(`{"phase":%q}`, phase))
}

func (n *node) judge(v project.LockVerdict) {
	text, err := json.Marshal(map[string]project.LockVerdict{"worker": v})
	require.NoError(n.t, err)
	n.write(project.LocksFile, string(text))
}

// step is an inspection and a round. A round that the store is too slow for is repeated.
func (n *node) step() {
	n.t.Helper()
	n.host.last = n.host.inspect(n.t.Context(), n.host.last)
	for range 20 {
		now, _ := n.round(n.t.Context(), n.wanted())
		if now.problem == nil || now.ofUnits {
			return
		}
	}
	n.t.Fatal("no round succeeds")
}

func (n *node) mayRun() bool { return n.files.Term().Running(n.clock) }

func TestALockPassesOnOnlyAfterTheGuardHasEnded(t *testing.T) {
	a, b := newNodes(t, storetest.Start(t).Client())
	a.guardIs(fence.Active)
	a.want(func(w *wish) { w.drain = Drained })
	for _, phase := range []fence.Phase{fence.Active, fence.Starting, fence.Stopping} {
		a.guardIs(phase)
		a.clock += time.Minute
		a.step()
		b.step()
		require.False(t, a.mayRun() || b.mayRun(), phase)
		require.Equal(t, a.clock+ttl, a.files.Term().Expires, "the units get their time to stop")
	}
	a.guardIs(fence.Idle)
	a.step()
	b.step()
	require.False(t, a.mayRun())
	require.True(t, b.mayRun())
}

func TestAHolderThatHasLostItsPlaceEndsItsTerm(t *testing.T) {
	a, b := newNodes(t, storetest.Start(t).Client())
	a.guardIs(fence.Active)
	_, err := a.place.store.Revoke(t.Context(), a.place.lease)
	require.NoError(t, err)
	a.step()
	b.step()
	require.False(t, a.mayRun())
	require.True(t, b.mayRun())
}

func TestATermIsNotExtendedWithoutAQuorum(t *testing.T) {
	a, _ := newNodes(t, storetest.Start(t).Client())
	before := a.files.Term()
	a.clock += time.Minute
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	now, _ := a.round(ctx, a.wanted())
	require.Error(t, now.problem)
	require.Equal(t, before, a.files.Term())
}

func TestANodeThatCannotStartTheServiceLeavesTheLockToOthers(t *testing.T) {
	a, b := newNodes(t, kvtest.New().Client())
	b.judge(project.LockVerdict{CannotStart: "it has no container"})
	b.step()
	a.want(func(w *wish) { w.drain = Drained })
	a.step()
	require.True(t, a.mayRun(), "a drained holder is better than none")
	b.judge(project.LockVerdict{})
	b.step()
	a.step()
	a.step()
	b.step()
	require.True(t, b.mayRun())
}

func TestAServiceThatStaysBrokenLosesTheLock(t *testing.T) {
	for name, test := range map[string]struct {
		phase fence.Phase
		fault func(*node)
	}{
		"a crash loop":   {fence.Active, func(n *node) { n.restarts++ }},
		"a failed check": {fence.Active, func(n *node) { n.judge(project.LockVerdict{Broken: "it is unhealthy"}) }},
		"no start":       {fence.Starting, func(n *node) { n.judge(project.LockVerdict{CannotStart: "it lacks a secret"}) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, _ := newNodes(t, kvtest.New().Client())
			a.guardIs(test.phase)
			a.step()
			var held []bool
			for range 4 {
				test.fault(a)
				a.clock += inspectEvery
				a.step()
				held = append(held, a.mayRun())
			}
			require.Equal(t, []bool{true, true, true, false}, held)
		})
	}
}

func TestABarredNodeTakesNoLock(t *testing.T) {
	a, b := newNodes(t, kvtest.New().Client())
	a.barred = true
	a.clock += ttl // it was cut off
	a.step()
	a.step()
	b.step()
	require.False(t, a.mayRun())
	require.True(t, b.mayRun())

	a.barred = false
	a.step()
	require.NoError(t, b.place.leave(t.Context()))
	a.step()
	require.True(t, a.mayRun())
}

func TestWhenAHolderIsUnfit(t *testing.T) {
	// Each character is an inspection, and x finds the units broken.
	for pattern, want := range map[string]bool{"xxx": false, "xxxx": true, "x.x.x": true, "x..x": false, "xx...xx": false, "xxxx..": true, "xxxx...": false} {
		var f fitness
		for i, c := range pattern {
			f.holding(time.Hour+time.Duration(i)*inspectEvery, 0, map[rune]error{'x': errors.New("broken")}[c])
		}
		require.Equal(t, want, f.failure != nil, pattern)
	}
}

func TestAFailureOutlastsItsTrial(t *testing.T) {
	for _, onTrial := range []bool{false, true} {
		var f fitness
		var unfit []bool
		now, checked := time.Hour, time.Duration(0)
		for i := range 30 {
			now += inspectEvery
			if onTrial {
				checked = now
			}
			if i < 4 {
				f.holding(now, checked, errors.New("broken"))
			} else {
				f.waiting(now, checked)
			}
			unfit = append(unfit, f.failure != nil)
		}
		require.NotContains(t, unfit[3:15], false)
		require.Equal(t, onTrial, !slices.Contains(unfit[3:], false))
		f.waiting(now+trialPause, checked)
		require.NoError(t, f.failure)
	}
}
