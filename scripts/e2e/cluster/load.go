package cluster

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// A writer counts up in one key by compare-and-swap, so a write that timed out cannot land after a later one.
type writer struct {
	store        *clientv3.Client
	key          string
	acknowledged atomic.Int64
}

func (s *soak) startWriters() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	for _, n := range s.nodes {
		store := n.Store()
		for i := range 2 {
			w := &writer{store: store, key: fmt.Sprintf("/soak/%s/%d", n.Name, i)}
			_, err := store.Put(ctx, w.key, "0")
			require.NoError(s.t, err)
			s.writers = append(s.writers, w)
			running.Go(func() {
				for pace := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-pace {
					if err := w.write(ctx); err != nil {
						s.t.Error(err)
						return
					}
				}
			})
		}
	}
	stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(stop)
	return stop
}

// write fails only if it finds that an acknowledged write is gone.
func (w *writer) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	last := w.acknowledged.Load()
	reply, err := w.store.Txn(ctx).If(clientv3.Compare(clientv3.Value(w.key), "=", fmt.Sprint(last))).
		Then(clientv3.OpPut(w.key, fmt.Sprint(last+1))).Else(clientv3.OpGet(w.key)).Commit()
	if err != nil {
		return nil
	}
	if !reply.Succeeded { // an earlier try got through
		if found := reply.Responses[0].GetResponseRange().Kvs; len(found) != 1 || string(found[0].Value) != fmt.Sprint(last+1) {
			return fmt.Errorf("%s=%d was acknowledged, and the store has %v", w.key, last, found)
		}
	}
	w.acknowledged.Store(last + 1)
	return nil
}

// checkWrites reads every key from every replica.
func (s *soak) checkWrites() {
	var total int64
	for _, w := range s.writers {
		last := w.acknowledged.Load()
		total += last
		for _, n := range s.nodes {
			got := n.MustRun("kvctl", "get", "--command-timeout", "1m", "--print-value-only", w.key)
			if got != fmt.Sprint(last) && got != fmt.Sprint(last+1) {
				s.t.Errorf("%s=%d was acknowledged, and %s has %q", w.key, last, n.Name, got)
			}
		}
	}
	s.t.Logf("%d writes acknowledged, %d configs and %d updates rolled out", total, s.revision, s.version-1)
}

func (s *soak) startEngine(n *node) {
	n.boxd = s.spawn(n, "boxd", "--host", "unix://"+n.Root.Path("/run/docker.sock"), "--data-root", n.Root.Path("/boxd"), "--exec-root", n.Root.Path("/boxd-run"))
	clustertest.Eventually(s.t, func() error {
		_, err := n.Run("box", "ps")
		return err
	})
}

func (s *soak) startContainer(n *node) {
	s.startEngine(n)
	s.t.Cleanup(func() {
		halt(n.boxd, syscall.SIGKILL)
		s.startEngine(n) // the test may have ended while it was down
		n.MustRun("sh", "-c", "box ps --all --quiet | xargs box rm --force")
		halt(n.boxd, syscall.SIGTERM)
	})
	n.MustRun("sh", "-c", "mkdir -p image/bin && cp /bin/busybox image/bin && tar -C image -c . | box import - busybox")
	n.MustRun("box", "run", "--detach", "--name", "web", "--restart", "always", "--publish", "80:80", "busybox", "/bin/busybox", "httpd", "-f")
	n.container = n.inspectContainer()
}

func (n *node) inspectContainer() string {
	return n.MustRun("box", "inspect", "--format", "{{.State.Status}} {{.State.Pid}} {{.State.StartedAt}} {{.RestartCount}}", "web")
}

func (s *soak) anonymousMemory(pid int) (kib int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	require.NoError(s.t, err)
	found := regexp.MustCompile(`RssAnon:\s*(\d+)`).FindSubmatch(status)
	if found == nil {
		s.t.Fatalf("a daemon has exited:\n%s", status)
	}
	kib, err = strconv.Atoi(string(found[1]))
	require.NoError(s.t, err)
	return kib
}
