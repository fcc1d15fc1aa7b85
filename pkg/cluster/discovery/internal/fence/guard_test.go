package fence

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/internal/storetest"
	"github.com/corebox-os/corebox/pkg/internal/cluster/lockfile"
)

const ttl = 30 * time.Second

func aLock() lockfile.Lock {
	return lockfile.Lock{Name: "worker", Units: []string{"worker.service"}, TTL: ttl}
}

func TestATermEndsBeforeItsLease(t *testing.T) {
	term := Term{Lock: aLock(), Expires: ttl}
	require.True(t, term.Running(ttl*2/3-1))
	require.False(t, term.Running(ttl*2/3))
	require.Equal(t, ttl*9/10, term.killAt())
	require.Equal(t, 5*time.Second, Term{Lock: lockfile.Lock{TTL: 6 * time.Second}, Expires: 6 * time.Second}.killAt())
	require.False(t, Term{Lock: aLock(), Expires: ttl, Ending: true}.Running(0))
	require.False(t, Term{}.Running(0))
}

// A node has one unit, and a clock that only the test moves.
type node struct {
	Files
	t        *testing.T
	clock    atomic.Int64
	stubborn bool // the unit ignores all but SIGKILL

	mu      sync.Mutex
	running bool
	verbs   []string
}

func newNode(t *testing.T) *node {
	n := &node{t: t}
	n.Files = Files{Root: t.TempDir(), Name: "worker", System: System{Now: func() time.Duration { return time.Duration(n.clock.Load()) }, Systemctl: n.systemctl}}
	require.NoError(t, n.SetTerm(Term{Lock: aLock(), Expires: ttl}))
	return n
}

func (n *node) systemctl(ctx context.Context, args ...string) (string, error) {
	verb, _, _ := strings.Cut(strings.Join(args, " "), " -- ")
	n.mu.Lock()
	n.verbs = append(n.verbs, verb)
	stops := verb == "stop" && !n.stubborn || verb == "kill --signal=KILL"
	n.running = (n.running || verb == "start") && !stops
	state := map[bool]string{true: "active", false: "inactive"}[n.running]
	n.mu.Unlock()
	if verb == "stop" && n.stubborn {
		<-ctx.Done()
	}
	return fmt.Sprintf("Id=worker.service\nLoadState=loaded\nActiveState=%s\n", state), nil
}

func (n *node) did(verb string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.verbs, verb)
}

func (n *node) await(verb string) {
	n.t.Helper()
	require.Eventually(n.t, func() bool { return n.did(verb) }, time.Minute, time.Millisecond, verb)
}

// guard starts one. ended waits until it has left nothing.
func (n *node) guard() (ended func()) {
	done := make(chan error, 1)
	go func() { done <- Guard(context.Background(), n.Files, storetest.Quiet()) }()
	return func() {
		n.t.Helper()
		select {
		case err := <-done:
			require.NoError(n.t, err)
		case <-time.After(time.Minute):
			n.t.Fatal("the guard goes on")
		}
		require.Equal(n.t, Idle, n.Phase())
		require.NoFileExists(n.t, n.Root+lockfile.HeldFile(n.Name))
		n.mu.Lock()
		defer n.mu.Unlock()
		require.False(n.t, n.running)
	}
}

func TestAGuardStopsItsUnits(t *testing.T) {
	changed := aLock()
	changed.Units = []string{"other.service"}
	for name, event := range map[string]func(*node) error{
		"without a renewal":   func(n *node) error { n.clock.Store(int64(ttl * 2 / 3)); return nil },
		"when the term ends":  func(n *node) error { return n.SetTerm(Term{Lock: aLock(), Expires: ttl, Ending: true}) },
		"without a term":      func(n *node) error { return n.RemoveTerm() },
		"with a damaged term": func(n *node) error { return os.WriteFile(n.path(TermExtension), []byte("{"), 0o644) },
		"for other units":     func(n *node) error { return n.SetTerm(Term{Lock: changed, Expires: ttl}) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			ended := n.guard()
			n.await("start")
			require.FileExists(t, n.Root+lockfile.HeldFile(n.Name))
			require.NoError(t, event(n))
			ended()
			require.True(t, n.did("stop"))
		})
	}
}

func TestAGuardKillsWhatOutlastsTheTerm(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.stubborn = true
	ended := n.guard()
	n.await("start")
	n.clock.Store(int64(ttl*9/10 - time.Millisecond))
	n.await("stop")
	require.Equal(t, Stopping, n.Phase())
	require.False(t, n.did("kill --signal=KILL"))
	n.clock.Store(int64(ttl * 9 / 10))
	ended()
}

func TestAGuardThatComesLateStartsNothing(t *testing.T) {
	n := newNode(t)
	n.clock.Store(int64(ttl * 2 / 3))
	n.guard()()
	require.False(t, n.did("start"))
}

func TestAnUnreadableStateMayHaveUnitsRunning(t *testing.T) {
	n := newNode(t)
	require.NoError(t, os.WriteFile(n.path(stateExtension), []byte("{"), 0o644))
	require.Equal(t, Stopping, n.Phase())
}
