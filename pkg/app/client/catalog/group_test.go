package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/fleet/coordinator"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A fleet is a real store with nodes whose machines are maps. TestRollout and its neighbours
// use real ones.
type fleet struct {
	*testing.T
	kvd      *storetest.Store
	store    *clientv3.Client
	requests atomic.Int64
	tried    atomic.Int64
}

type counted struct {
	clientv3.KV
	requests *atomic.Int64
}

func (c counted) Txn(ctx context.Context) clientv3.Txn {
	c.requests.Add(1)
	return c.KV.Txn(ctx)
}

func newFleet(t *testing.T, nodes int) *fleet {
	f := &fleet{T: t, kvd: storetest.Start(t)}
	f.store = f.kvd.Client()
	shared := f.kvd.Client()
	shared.KV = counted{shared.KV, &f.requests}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for i := range nodes {
		name := fmt.Sprintf("n%02d", i)
		f.put(layout.Nodes+name, fmt.Sprintf(`{"name":%q}`, name))
		f.put(layout.Live+name, `{"compose":9}`)
		running.Go(func() { follower.Follow(t.Context(), shared, name, f.machine(), storetest.Quiet()) })
		running.Go(func() {
			runner.Runner{Store: shared, Node: name, TTL: time.Hour, Log: storetest.Quiet()}.Run(t.Context(), coordinator.Election(storetest.Quiet()))
		})
	}
	return f
}

func (f *fleet) machine() follower.Machine {
	var mu sync.Mutex
	held, trial := map[string]string{}, map[string]string{}
	return func(_ context.Context, r follower.Request) (follower.Reply, error) {
		mu.Lock()
		defer mu.Unlock()
		for _, d := range r.Trial.Documents {
			if f.tried.Add(1); strings.Contains(string(d.Text), "broken") {
				return follower.Reply{Failure: "it is broken"}, nil
			}
			trial[d.Group] = d.Digest
		}
		switch r.Verb {
		case follower.Confirm:
			maps.Copy(held, trial)
			maps.DeleteFunc(held, func(_, digest string) bool { return digest == "" })
		case follower.Revert:
			clear(trial)
		}
		return follower.Reply{Held: maps.Clone(held)}, nil
	}
}

func (f *fleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fleet) refused(err error, want string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		f.Errorf("got %v, want %q", err, want)
	}
}

func (f *fleet) put(key, value string) {
	_, err := f.store.Put(f.Context(), key, value)
	f.must(err)
}

func (f *fleet) open() *Catalog {
	c, err := Open(f.Context(), f.store, nil)
	f.must(err)
	return c
}

func file(path, text string) []byte {
	return fmt.Appendf(nil, "variant: fcos\nversion: 1.5.0\nstorage: {files: [{path: %s, contents: {inline: %q}}]}\n", path, text)
}

func (f *fleet) roll(c *Catalog, d Draft) (rollout.Status, error) {
	r, _, err := Writer{Store: f.store}.Set(f.Context(), c, d, "test")
	if err != nil {
		return rollout.Status{}, err
	}
	ctx, cancel := context.WithTimeout(f.Context(), 2*time.Minute)
	defer cancel()
	return records.Wait(ctx, f.store, d.Group, r.Number, func(rollout.Status) {}, func(error) {})
}

func (f *fleet) set(name, selector string, text []byte) (s rollout.Status, err error) {
	c := f.open()
	d := c.Draft(name, text)
	d.Selector, err = rollout.ParseSelector(selector)
	f.must(err)
	return f.roll(c, d)
}

func (f *fleet) expect(name, selector string, text []byte, summary string) {
	f.Helper()
	if s, err := f.set(name, selector, text); err != nil || s.Summary() != summary {
		f.Fatalf("got %q, %v; want %q", s.Summary(), err, summary)
	}
}

// TestLoadIsProportional counts what all nodes together ask of the store during a rollout.
func TestLoadIsProportional(t *testing.T) {
	for _, nodes := range []int64{5, 50} {
		f := newFleet(t, int(nodes))
		f.expect("web", "", file("/etc/a", "1"), fmt.Sprintf("revision 1 is on %d of %[1]d nodes", nodes))
		requests, revision := f.requests.Load(), f.open().Loaded
		f.expect("web", "", file("/etc/a", "2"), fmt.Sprintf("revision 2 is on %d of %[1]d nodes", nodes))
		requests, writes := f.requests.Load()-requests, f.open().Loaded-revision
		t.Logf("%d nodes: %d writes, %d requests", nodes, writes, requests)
		// A baseline is written, and deleted just after the end. So the count may have that deletion of either rollout, or both.
		if writes < 2*nodes+4 || writes > 2*nodes+6 || requests > 10*nodes+5 {
			t.Errorf("%d nodes took %d writes and %d requests", nodes, writes, requests)
		}
	}
}

func TestConflictsAreRefused(t *testing.T) {
	f := newFleet(t, 1)
	f.expect("web", "role=web", file("/srv/a", "web"), "revision 1 waits for a node that matches")
	for _, selector := range []string{"", "role", "zone=a"} {
		_, err := f.set("db", selector, file("/var/srv/a", "db"))
		f.refused(err, "db:3:20: storage.files.0.path: conflict: group web sets /var/srv/a differently")
	}
	f.expect("db", "role!=web", file("/srv/a", "db"), "revision 1 is on 1 of 1 nodes")
	f.expect("same", "!role", file("/srv/a", "db"), "revision 1 is on 1 of 1 nodes")

	// What a failed revision reverts to still counts; the failed one does not.
	f.expect("x", "", file("/etc/x", "1"), "revision 1 is on 1 of 1 nodes")
	f.expect("x", "", file("/etc/y", "broken"), "revision 2 failed on n00; revision 1 is on 1 of 1 nodes")
	_, err := f.set("y", "", file("/etc/x", "2"))
	f.refused(err, "conflicts with revision 1 of group x")
	f.expect("y", "", file("/etc/y", "2"), "revision 1 is on 1 of 1 nodes")

	first, second := f.open(), f.open()
	_, err = f.roll(first, first.Draft("p", file("/etc/p", "p")))
	f.must(err)
	if _, err = f.roll(second, second.Draft("q", file("/etc/p", "q"))); !errors.Is(err, ErrStale) {
		t.Errorf("two operators at once: %v", err)
	}
}

func TestLimits(t *testing.T) {
	f := newFleet(t, 0)
	for want, edit := range map[string]func(*Draft){
		"invalid name": func(d *Draft) { d.Group = "../x" },
		"--parallel":   func(d *Draft) { d.Strategy.Parallel = 0 },
		"--timeout":    func(d *Draft) { d.Timeout = 2 * time.Hour },
		"--settle":     func(d *Draft) { d.Timeout = d.Settle },
		"over HTTP":    func(d *Draft) { d.Text = make([]byte, rollout.MaxDocument+1) },
	} {
		c := f.open()
		d := c.Draft("web", file("/etc/a", ""))
		edit(&d)
		_, _, err := Writer{Store: f.store}.Set(t.Context(), c, d, "test")
		f.refused(err, want)
	}
}

func TestHistoryKeepsTheStableRevision(t *testing.T) {
	f := newFleet(t, 1)
	for range 2 { // the second changes nothing
		f.expect("web", "", file("/etc/a", "good"), "revision 1 is on 1 of 1 nodes")
	}
	for i := 2; i < rollout.MaxHistory+5; i++ {
		f.expect("web", "", file("/etc/a", fmt.Sprint("broken", i)), fmt.Sprintf("revision %d failed on n00; revision 1 is on 1 of 1 nodes", i))
	}
	documents, err := f.store.Get(t.Context(), layout.Groups+"documents/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if f.must(err); documents.Count != rollout.MaxHistory+1 {
		t.Errorf("%d documents are stored", documents.Count)
	}
	_, err = f.open().Rollback(t.Context(), "web", 0)
	f.refused(err, "reverted already")
	_, err = f.open().Rollback(t.Context(), "web", 2)
	f.refused(err, "no revision 2")
	f.expect("web", "", nil, "deleted; no node has its config")
	if d, err := f.open().Rollback(t.Context(), "web", 0); err != nil || d.Note != "rollback to 1" || !strings.Contains(string(d.Text), "good") {
		t.Errorf("a rollback of the deletion: %+v, %v", d, err)
	}
}

// TestErasedGroup loses the operators' keys, as restoring an old snapshot would.
func TestErasedGroup(t *testing.T) {
	f := newFleet(t, 2)
	f.expect("web", "", file("/etc/a", "1"), "revision 1 is on 2 of 2 nodes")
	reply, err := f.store.Delete(t.Context(), layout.Groups, clientv3.WithPrefix())
	f.must(err)
	f.must(mirror.Await(t.Context(), f.store, reply.Header.Revision, layout.GroupRollouts+"web"))
	c := f.open()
	d, err := c.Deletion("web")
	if f.must(err); f.tried.Load() != 2 {
		t.Errorf("the nodes changed %d times", f.tried.Load())
	}
	if s, err := f.roll(c, d); err != nil || !s.Gone() || f.tried.Load() != 4 {
		t.Errorf("%+v, %v", s, err)
	}
}

// TestRestoredStore takes the store back to a lower revision under running nodes.
func TestRestoredStore(t *testing.T) {
	f := newFleet(t, 2)
	f.expect("web", "", file("/etc/a", "1"), "revision 1 is on 2 of 2 nodes")
	restore := f.kvd.Backup()
	f.store = f.kvd.Client() // the old one may not have noticed the restart
	for range 50 {
		f.put("/filler", "") // more revisions than the rest of the test makes
	}
	f.expect("web", "", file("/etc/a", "lost"), "revision 2 is on 2 of 2 nodes")
	restore()
	f.store = f.kvd.Client()
	f.expect("web", "", file("/etc/a", "new"), "revision 2 is on 2 of 2 nodes")
}

func TestADocumentThatWasReplacedIsNotUsed(t *testing.T) {
	f := newFleet(t, 1)
	text := file("/etc/a", "1")
	f.expect("web", "", text, "revision 1 is on 1 of 1 nodes")
	f.put(string(keys.Document("web", rollout.Digest(text))), string(file("/etc/a", "2")))
	_, err := f.open().Rollback(t.Context(), "web", 1)
	f.refused(err, "cannot find the config")
}

func TestASelectorCannotEmptyAGroup(t *testing.T) {
	f := newFleet(t, 1)
	f.expect("web", "", file("/etc/a", "1"), "revision 1 is on 1 of 1 nodes")
	_, err := f.set("web", "role=wbe", file("/etc/a", "1"))
	f.refused(err, "matches no node")
}
