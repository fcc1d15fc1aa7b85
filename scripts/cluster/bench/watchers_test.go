//go:build full

package bench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

var (
	simulatedWatchers  = flag.Int("watchers", 5000, "how many watchers BenchmarkWatchers simulates, up to 65,000")
	simulatedHeartbeat = flag.Duration("watchers-heartbeat", 10*time.Second, "their heartbeat")
)

// sightings records which simulated watchers have the services of the replicas and the probes.
type sightings struct {
	mu      sync.Mutex
	holders map[string]map[int]bool // by service
}

func (s *sightings) see(watcher int, name string, exists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holders[name] == nil {
		s.holders[name] = map[int]bool{}
	}
	if exists {
		s.holders[name][watcher] = true
	} else {
		delete(s.holders[name], watcher)
	}
}

func (s *sightings) count(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.holders[name])
}

// poll is finer than clustertest.Eventually.
func poll(b *testing.B, what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(time.Millisecond + time.Since(began)/200) {
		if time.Since(began) > 10*time.Minute {
			b.Fatalf("timed out waiting until %s", what)
		}
	}
}

// BenchmarkWatchers measures three real replicas with thousands of clustertest.Simulated. A change
// counts as in their DNS when they have received it.
func BenchmarkWatchers(b *testing.B) {
	count := *simulatedWatchers
	var files unix.Rlimit
	require.NoError(b, unix.Getrlimit(unix.RLIMIT_NOFILE, &files))
	if needed := uint64(3*count + 1000); files.Cur < needed || count > 65_000 {
		b.Fatalf("cannot simulate %d watchers: the most is 65,000, and they need 'ulimit -n %d'", count, needed)
	}
	f := newFleet(b, 3+count, *simulatedHeartbeat)
	host := f.cluster.Add()
	t, err := token.Parse(f.ticket())
	require.NoError(b, err)
	watchers := make([]*clustertest.Simulated, count)
	seen := &sightings{holders: map[string]map[int]bool{}}
	f.step("join", 16, func(_ context.Context, i int) (err error) {
		watchers[i], err = host.Simulate(t, i+1)
		return err
	})
	f.step("register", 16, func(ctx context.Context, i int) error { return watchers[i].Register(ctx) })
	f.step("read all nodes and services", 4, func(ctx context.Context, i int) error {
		return watchers[i].Follow(ctx, func(name string, exists bool) { seen.see(i, name, exists) })
	})
	f.await = func(name string, exists bool) {
		want := 0
		if exists {
			want = count
		}
		poll(b, fmt.Sprint(want, " watchers have ", name), func() bool { return seen.count(name) == want })
	}
	f.reconnected = func(dead *node) {
		for _, w := range watchers {
			poll(b, "a watcher has its lease", func() bool {
				replica, connected := w.Connected()
				return connected && replica != dead.Address
			})
		}
	}
	f.measure()
	report("the simulator's own anonymous memory", fmt.Sprintf("%.0f MiB", anonymous(b, os.Getpid())))
}
