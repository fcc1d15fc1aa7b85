//go:build full

package bench

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
)

func register(b *testing.B, n *node, name string) {
	require.NoError(b, discovery.Register(n.Root, discovery.Registration{Name: name, Port: "80", Check: "none"}))
}

func dialAll(b *testing.B, nodes []*node) (conns []net.Conn) {
	for _, n := range nodes {
		conns = append(conns, dialDNS(b, n, local))
	}
	return conns
}

func awaitEverywhere(b *testing.B, conns []net.Conn, name string, exists bool) {
	for _, conn := range conns {
		awaitName(b, conn, name, exists)
	}
}

// change registers and deregisters services on one node after another. It returns, sorted, the
// times from the start of `nodectl services register`'s work until the last node answers accordingly.
func change(b *testing.B, nodes []*node, changes int) (times []time.Duration) {
	conns := dialAll(b, nodes)
	for i := range changes {
		n, name, add := nodes[i/2%len(nodes)], fmt.Sprint("change", i/2), i%2 == 0
		began := time.Now()
		if add {
			register(b, n, name)
		} else {
			require.NoError(b, discovery.Deregister(n.Root, name, 0))
		}
		awaitEverywhere(b, conns, name, add)
		times = append(times, time.Since(began))
	}
	slices.Sort(times)
	return times
}

func reportPropagation(nodes int, times []time.Duration, target time.Duration) {
	const unit = 100 * time.Microsecond
	p99 := times[(len(times)*99+99)/100-1]
	report(fmt.Sprintf("a change in DNS on all %d nodes, median of %d", nodes, len(times)), times[len(times)/2].Round(unit).String())
	reportTarget(fmt.Sprintf("a change in DNS on all %d nodes, p99", nodes), p99.Round(unit).String(), target.String(), p99 <= target)
}

func BenchmarkPropagation(b *testing.B) {
	c := start(b, 5)
	reportPropagation(5, change(b, c.Nodes, samples(1000)), 100*time.Millisecond)
	reportMemory(b, "largest of 5 after these changes", c.Nodes)
}

// BenchmarkDeadNode kills a node just after it has taken its lease, which is the worst moment.
func BenchmarkDeadNode(b *testing.B) {
	c := start(b, 5)
	for round, role := range []string{"follower", "leader"} {
		victim := find(b, c.Nodes, role == "leader")
		conns := dialAll(b, slices.DeleteFunc(slices.Clone(c.Nodes), func(n *node) bool { return n == victim }))
		name := fmt.Sprint("victim", round)
		register(b, victim, name)
		awaitEverywhere(b, conns, name, true)
		began := time.Now()
		victim.Partition() // or its kernel would close the connections
		victim.PowerOff()
		awaitEverywhere(b, conns, name, false)
		took := time.Since(began)
		reportTarget("a dead node's services gone; it was a "+role, took.Round(10*time.Millisecond).String(), "10s", took <= 10*time.Second)
		victim.Heal()
		victim.PowerOn()
		c.AwaitVoters(victim, 5)
	}
}

func find(b *testing.B, replicas []*node, leader bool) *node {
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	for _, n := range replicas {
		store := n.Store()
		status, err := store.Status(ctx, store.Endpoints()[0])
		if require.NoError(b, err); status.Leader == status.Header.MemberId == leader {
			return n
		}
	}
	b.Fatal("the store has no leader")
	return nil
}
