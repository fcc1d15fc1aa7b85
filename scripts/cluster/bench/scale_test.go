//go:build full

package bench

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// A fleet is three replicas and many watchers. Every node has one service.
type fleet struct {
	*testing.B
	cluster   *clustertest.Cluster
	replicas  []*node // that are alive
	size      int
	heartbeat time.Duration
	// await returns when a service exists, or does not, on every node that is alive.
	await func(name string, exists bool)
	// reconnected returns when every watcher has turned away from a dead replica.
	reconnected func(dead *node)
}

var changes = flag.Int("changes", 200, "how many changes a fleet's propagation is measured on")

const setupLimit = time.Hour

func newFleet(b *testing.B, size int, heartbeat time.Duration) *fleet {
	if size < 4 {
		b.Fatal("a fleet has at least 4 nodes")
	}
	useBuild(b)
	c := clustertest.Start(b, 3, "--replicas", "3")
	if heartbeat != registry.DefaultHeartbeat {
		c.Nodes[0].MustRun("nodectl", "settings", "--heartbeat", heartbeat.String())
	}
	c.AwaitVoters(c.Nodes[0], 3)
	for _, n := range c.Nodes {
		register(b, n, n.Name)
	}
	fmt.Printf("%d nodes, 3 of them replicas, heartbeat %v; load average %s\n", size, heartbeat, loadAverage(b))
	return &fleet{B: b, cluster: c, replicas: slices.Clone(c.Nodes), size: size, heartbeat: heartbeat}
}

func loadAverage(b *testing.B) string {
	text, err := os.ReadFile("/proc/loadavg")
	require.NoError(b, err)
	return strings.Fields(string(text))[0]
}

func (f *fleet) ticket() string {
	return f.replicas[0].MustRun("nodectl", "ticket", "--watcher", "--ttl", "2h", "--uses", fmt.Sprint(f.size-3))
}

// step does something for each watcher, for so many at once, and reports how long that took.
func (f *fleet) step(what string, atOnce int, do func(ctx context.Context, watcher int) error) {
	ctx, cancel := context.WithTimeout(f.Context(), setupLimit)
	defer cancel()
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	began := time.Now()
	for i := 0; i < f.size-3 && ctx.Err() == nil; i++ {
		all.Go(func() error { return do(ctx, i) })
	}
	require.NoError(f.B, all.Wait())
	report(fmt.Sprintf("%d watchers %s, %d at a time", f.size-3, what, atOnce), time.Since(began).Round(100*time.Millisecond).String())
}

// leased returns the nodes' statuses and services, with the revisions that created them.
func (f *fleet) leased() map[string]int64 {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	created := map[string]int64{}
	for _, prefix := range []string{layout.Live, layout.Services} {
		reply, err := f.replicas[0].Store().Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
		require.NoError(f.B, err)
		for _, kv := range reply.Kvs {
			created[string(kv.Key)] = kv.CreateRevision
		}
	}
	return created
}

func (f *fleet) measure() {
	clustertest.Eventually(f.B, func() error {
		if keys := len(f.leased()); keys != 2*f.size {
			return fmt.Errorf("the store has %d statuses and services, want %d", keys, 2*f.size)
		}
		return nil
	})
	f.settle()
	f.measureIdle()
	f.measureChanges()
	f.measureLeaderDeath()
}

// settle waits until the nodes' first reports are over, and the replicas have worked them off.
func (f *fleet) settle() {
	m := &meter{replicas: f.replicas}
	for began := time.Now(); time.Since(began) < 5*time.Minute; {
		before := m.measure(f.B)
		time.Sleep(5 * time.Second)
		if during := m.measure(f.B).minus(before); during.entries == 0 && during.agents < 2 {
			return
		}
	}
	fmt.Println("the cluster has not come to rest in 5 minutes")
}

func (f *fleet) measureIdle() {
	m := &meter{replicas: f.replicas}
	before, began := m.measure(f.B), time.Now()
	time.Sleep(time.Duration(samples(60)) * time.Second)
	idle := m.measure(f.B).minus(before).times(1 / time.Since(began).Seconds())
	report("the three replicas, each idle second", idle.String())
	cores := idle.cpu + idle.agents
	reportTarget("idle load of their kvd and noded, in cores", fmt.Sprintf("%.2f", cores), "under 1", cores < 1)
	var most float64
	for _, n := range f.replicas {
		most = max(most, anonymous(f.B, n.Pid("kvd")))
	}
	report("the largest kvd's anonymous memory", fmt.Sprintf("%.0f MiB", most))
}

// measureChanges times a registration or its end, until the last node has it.
func (f *fleet) measureChanges() {
	var times []time.Duration
	for i := range max(2, samples(*changes)/2*2) {
		n, name, add := f.replicas[i/2%3], fmt.Sprint(probePrefix, i/2), i%2 == 0
		began := time.Now()
		if add {
			register(f.B, n, name)
		} else {
			require.NoError(f.B, discovery.Deregister(n.Root, name, 0))
		}
		f.await(name, add)
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	reportPropagation(f.size, times, time.Second)
}

const probePrefix = "probe"

func (f *fleet) measureLeaderDeath() {
	before, leader := f.leased(), find(f.B, f.replicas, true)
	f.replicas = slices.DeleteFunc(f.replicas, func(n *node) bool { return n == leader })
	died := time.Now()
	leader.Partition() // or its kernel would close the connections
	leader.PowerOff()
	register(f.B, f.replicas[0], probePrefix+"-after")
	f.await(probePrefix+"-after", true)
	f.reconnected(leader)
	took := time.Since(died)
	reportTarget("the leader dies: all nodes have a later change", took.Round(100*time.Millisecond).String(), "60s", took <= time.Minute)

	// The dead node's service goes when a lease that nobody renewed since the election expires.
	f.await(leader.Name, false)
	time.Sleep(3 * f.heartbeat)
	after, dropped := f.leased(), 0
	for key, created := range before {
		ofLeader := key == layout.Live+leader.Name || strings.HasPrefix(key, layout.Services+leader.Name+"/")
		if !ofLeader && after[key] != created {
			dropped++
		}
	}
	reportTarget("statuses and services of other nodes dropped meanwhile", fmt.Sprint(dropped), "0", dropped == 0)
}
