package fence

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
)

// With this TTL, a term that is not renewed stops the units after 60 s, and kills them after 81 s.
const ttl = 90 * time.Second

func aLock() lockfile.Lock {
	return lockfile.Lock{Name: "worker", Units: []string{"worker.service"}, TTL: ttl}
}

func quiet() *logrus.Entry {
	log := logrus.New()
	log.Out = io.Discard
	return logrus.NewEntry(log)
}

// A node has one unit, and lives in a bubble of synctest.
type node struct {
	Files
	t     *testing.T
	began time.Time
	ctx   context.Context
	stop  context.CancelFunc

	properties string                   // of the unit, besides its state
	takes      map[string]time.Duration // by verb of systemctl
	failing    string                   // a verb
	diesAt     time.Duration            // the unit outlives even SIGKILL until then
	downUntil  time.Duration            // systemd does not respond until then
	network    func() []string          // describes the floating address

	mu         sync.Mutex
	running    bool
	calls      int
	containers map[string]*container
	events     []string
}

type container struct {
	lock   string
	diesAt time.Duration
	dead   bool
}

func newNode(t *testing.T) *node {
	n := &node{t: t, began: time.Now(), takes: map[string]time.Duration{}, containers: map[string]*container{}, network: func() []string { return nil }}
	n.ctx, n.stop = context.WithCancel(t.Context())
	looks := 0
	now := func() time.Duration {
		looks++
		if looks > 10_000 {
			panic("the guard looks at the clock without a pause")
		}
		synctest.Wait() // the guard's other goroutines go first, so that a wrong order shows
		return time.Since(n.began)
	}
	n.Files = Files{Root: t.TempDir(), Name: "worker", System: System{Now: now, Systemctl: n.systemctl, Runtime: func(string) Runtime { return n }}}
	n.renew(Term{Lock: aLock(), Expires: ttl})
	return n
}

func (n *node) renew(term Term) { require.NoError(n.t, n.SetTerm(term)) }

// at runs an event between two ticks of the guard.
func (n *node) at(seconds time.Duration, event func()) {
	time.AfterFunc(seconds*time.Second+tick/2, event)
}

// resume leaves the state of a guard that has crashed.
func (n *node) resume(phase Phase) {
	require.NoError(n.t, write(n.path(stateExtension), state{Lock: n.Term().Lock, Phase: phase}))
	n.running = true
}

func (n *node) addContainer(id string, c container) {
	require.NoError(n.t, os.MkdirAll(filepath.Join(n.Root, engineDir(n.Root), "runtime", id), 0o755))
	n.containers[id] = &c
}

// note records an event with its time in seconds and the node's state, unless it has happened before.
func (n *node) note(event string) {
	if slices.ContainsFunc(n.events, func(e string) bool { return strings.Contains(e, " "+event+":") }) {
		return
	}
	words := []string{fmt.Sprintf("%d %s:", time.Since(n.began)/time.Second, event), string(n.Phase())}
	if _, err := os.Stat(n.Root + lockfile.HeldFile(n.Name)); err == nil {
		words = append(words, "held")
	}
	n.events = append(n.events, strings.Join(strings.Fields(strings.Join(append(words, n.network()...), " ")), " "))
}

func (n *node) look(seconds time.Duration, name string) {
	n.at(seconds, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.note(name)
	})
}

func (n *node) systemctl(ctx context.Context, args ...string) (string, error) {
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	verb, _, _ := strings.Cut(strings.Join(args, " "), " -- ")
	n.mu.Lock()
	n.calls++
	if n.calls > 200 {
		panic("the guard asks systemd without a pause")
	}
	if event := map[string]string{"start": "start", "stop": "stop", "kill --signal=KILL": "kill"}[verb]; event != "" {
		n.note(event)
	}
	n.running = n.running || verb == "start"
	n.mu.Unlock()
	if verb == n.failing {
		return "", errors.New("the unit has failed")
	}
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case <-time.After(max(n.takes[verb], n.downUntil-time.Since(n.began))):
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if (verb == "stop" || verb == "kill --signal=KILL") && time.Since(n.began) >= n.diesAt {
		n.running = false
	}
	state := map[bool]string{true: "active", false: "inactive"}[n.running]
	return fmt.Sprintf("Id=worker.service\nLoadState=loaded\nActiveState=%s\n%s", state, n.properties), nil
}

func (n *node) State(id string) (runtime.State, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.containers[id]
	if c.lock == "" {
		return runtime.State{}, errors.New("it is being created")
	}
	return runtime.State{ID: id, PID: map[bool]int{false: 7}[c.dead], Annotations: map[string]string{lockfile.Label: c.lock}}, nil
}

func (n *node) Kill(id string, signal syscall.Signal, all bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.note("kill " + id)
	n.containers[id].dead = signal == syscall.SIGKILL && !all && time.Since(n.began) >= n.containers[id].diesAt
	return nil
}

// guard runs one, and returns the events. The last of them names what still runs.
func (n *node) guard() ([]string, error) {
	endless := time.AfterFunc(3*ttl, func() { panic("the guard goes on") })
	err := Guard(n.ctx, n.Files, quiet())
	endless.Stop()
	n.mu.Lock()
	end := "end"
	if n.running {
		end += " with the unit"
	}
	for _, id := range slices.Sorted(maps.Keys(n.containers)) {
		if !n.containers[id].dead {
			end += " with " + id
		}
	}
	n.note(end)
	n.mu.Unlock()
	time.Sleep(time.Second) // until the start of the units has noticed its cancellation
	return n.events, err
}
