package agent

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
)

// onDemand replaces a node's daemon with a socket as systemd holds it. wake runs a daemon on that, and returns its result.
func (n *node) onDemand() (wake func() <-chan error) {
	n.stop()
	n.write("run/corebox/blessed", "", 0o644)
	socket, err := net.ListenUnix("unix", &net.UnixAddr{Name: n.client.Socket})
	require.NoError(n.t, err)
	file, err := socket.File()
	require.NoError(n.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		_, _ = file.Close(), socket.Close()
	})
	return func() <-chan error {
		o, ready, done := n.options(), make(chan struct{}), make(chan error, 1)
		o.Ready = func() { close(ready) }
		o.Listener, err = net.FileListener(file)
		require.NoError(n.t, err)
		running.Go(func() { done <- Run(ctx, o) })
		<-ready
		return done
	}
}

func awaitRest(t *testing.T, done <-chan error) {
	t.Helper()
	select {
	case err := <-done:
		require.ErrorIs(t, err, ErrResting)
	case <-time.After(patience):
		t.Fatal("it does not rest")
	}
}

func TestARestForgetsNothingAndUpdatesStillArrive(t *testing.T) {
	w := newWorld(t)
	var checks atomic.Int64
	w.intercept.Store(new(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/timestamp.json") {
			checks.Add(1)
		}
		return false
	}))
	n := w.node("a", "CHECK_INTERVAL=1h")
	wake := n.onDemand()
	done := wake()
	var followed atomic.Pointer[control.Status]
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	following.Go(func() { _ = n.client.Follow(ctx, func(s control.Status) { followed.Store(&s) }) })
	awaitRest(t, done)
	resting, err := n.client.Peek(t.Context())
	require.NoError(t, err)
	require.True(t, resting.Reachable)
	require.Equal(t, control.Idle, followed.Load().State)

	before := checks.Load()
	require.Positive(t, before)
	done = wake()
	awake, err := n.client.Status(t.Context())
	require.NoError(t, err)
	require.Equal(t, resting, awake)
	awaitRest(t, done)
	require.Equal(t, before, checks.Load(), "a request causes no check")

	w.publish("2")
	m := takeMemory(n.client.Socket)
	m.NextCheck = time.Now().Add(time.Second)
	n.write("socket"+memorySuffix, asJSON(t, m), 0o600)
	wake()
	n.updatesTo("2")
}

func TestOtherSettingsEndTheMemory(t *testing.T) {
	w := newWorld(t)
	n := w.node("a", "CHECK_INTERVAL=1h")
	wake := n.onDemand()
	awaitRest(t, wake())
	w.publish("2")
	n.configure("CHECK_INTERVAL=2h")
	wake()
	n.updatesTo("2")
}

func TestAnOfferFromMemoryIsCheckedAgain(t *testing.T) {
	w := newWorld(t)
	w.publish("2")
	n := w.node("a", "CHECK_INTERVAL=1h PIN=1")
	wake := n.onDemand()
	awaitRest(t, wake())
	m := takeMemory(n.client.Socket)
	n.configure("CHECK_INTERVAL=1h")
	settings, err := config.Load(n.dir)
	require.NoError(t, err)
	m.Settings = (&agent{config: settings}).settingsHash() // as if the node's wave had come during the rest
	n.write("socket"+memorySuffix, asJSON(t, m), 0o600)
	wake()
	n.updatesTo("2")
}

func asJSON(t *testing.T, m memory) string {
	data, err := json.Marshal(m)
	require.NoError(t, err)
	return string(data)
}

func TestWhatKeepsTheDaemonAwake(t *testing.T) {
	soon, later := time.Now().Add(control.LongestRest-time.Second), time.Now().Add(time.Hour)
	for name, change := range map[string]func(*agent, *plan.Step){
		"nothing":              nil,
		"no socket of systemd": func(a *agent, _ *plan.Step) { a.Listener = nil },
		"metrics":              func(a *agent, _ *plan.Step) { a.config.MetricsListen = ":9110" },
		"an update":            func(a *agent, _ *plan.Step) { a.record.Update = &update{} },
		"a lock":               func(a *agent, _ *plan.Step) { a.record.Claim = &rebootLock{} },
		"an owed lock":         func(a *agent, _ *plan.Step) { a.record.Owed = []rebootLock{{}} },
		"hooks":                func(a *agent, _ *plan.Step) { a.record.Resume = &resumption{} },
		"a drain":              func(a *agent, _ *plan.Step) { a.record.Drained = true },
		"an event":             func(a *agent, _ *plan.Step) { a.record.Outbox = []omaha.Event{{}} },
		"a declined grant":     func(a *agent, _ *plan.Step) { a.source.declined = &decline{} },
		"an error":             func(a *agent, _ *plan.Step) { a.board.status.Error = "the check has failed" },
		"a trial":              func(a *agent, _ *plan.Step) { a.slots.Running.Status = bootdisk.Trial },
		"the health gate":      func(a *agent, _ *plan.Step) { a.Root = t.TempDir() },
		"the next check":       func(a *agent, _ *plan.Step) { a.board.status.NextCheck = soon },
		"the end of a wait":    func(_ *agent, wait *plan.Step) { wait.Until = soon },
	} {
		a, wait := &agent{Options: Options{Root: t.TempDir(), Listener: &net.UnixListener{}}}, plan.Step{Action: plan.Wait, Until: later}
		a.slots.Running.Status, a.board.status.NextCheck = bootdisk.Good, later
		require.NoError(t, os.MkdirAll(a.hostPath("run/corebox/blessed"), 0o700))
		if change != nil {
			change(a, &wait)
		}
		require.Equal(t, change == nil, a.mayRest(wait), name)
	}
}

func TestTheDaemonExitsOnlyIfItsTimerRunsAndNoRequestHasCome(t *testing.T) {
	for name, c := range map[string]struct{ hasTimer, getsRequest, rests bool }{
		"all is quiet":                 {hasTimer: true, rests: true},
		"the timer is stopped":         {},
		"a request at the last moment": {hasTimer: true, getsRequest: true},
	} {
		a := &agent{Options: Options{Socket: t.TempDir() + "/socket"}}
		a.Host.WakesUpdater = func(context.Context) bool {
			if c.getsRequest {
				a.activity.add(1)
			}
			return c.hasTimer
		}
		require.Equal(t, c.rests, a.beginRest(t.Context()), name)
		_, err := os.Stat(a.Socket + control.RestSuffix)
		require.Equal(t, c.rests, err == nil, name)
	}
}

func TestTheTimerEndsTheLongestRest(t *testing.T) {
	unit, err := os.ReadFile("../../../rootfs/usr/lib/systemd/system/updated.timer")
	require.NoError(t, err)
	require.Contains(t, string(unit), "OnUnitInactiveSec=5min\nAccuracySec=10s\n")
	require.Equal(t, 5*time.Minute+10*time.Second, control.LongestRest)
}
