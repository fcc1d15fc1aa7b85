//go:build full

package scenarios_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const screen = 24 // lines

// TestFiftyNodes takes a change to 50 nodes in three zones. Its first revision kills the canaries after their turns. Its second
// meets a dead node, an odd node and a held node, and loses the leader and coordinator on the way. Each node has a real
// noded in its own network namespace. systemd is imitated, so a unit starts at once.
func TestFiftyNodes(t *testing.T) {
	c := clustertest.New(t)
	nodes := []*node{addNode(t, c, "init", "--replicas", "3", "--label", "zone=a")}
	ticket := nodes[0].MustRun("nodectl", "ticket", "--uses", "49")
	for len(nodes) < 50 {
		nodes = append(nodes, addNode(t, c, "join", ticket, "--label", "zone="+string(rune('a'+len(nodes)%3))))
	}
	c.AwaitVoters(nodes[0].Node, 3)
	leader, operator, dead, odd, held := nodes[0], nodes[1], nodes[49], nodes[20], nodes[30]
	canaries := []*node{leader, nodes[9]} // the first of zone a by name
	runners := func(image string) []*node {
		return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !n.ran(image) })
	}
	operator.set("one", "--batch 100%", "revision 1 is on 50 of 50 nodes")

	times := operator.timeBatches(func() { operator.set("two", "--batch 10%", "revision 2 is on 50 of 50 nodes") })
	require.Len(t, times, 10)
	t.Logf("a batch of 5 nodes takes %v in the median, and at most %v; the target is 1s", times[len(times)/2], times[len(times)-1])

	dead.cutPower()
	operator.await("status web", "1 down")
	operator.set("dies", "--canary 2 --soak 10m --by-label zone --max-failures 1 --no-wait")
	operator.await("status web", "the canaries (n1 n10) must stay healthy for 10m0s")
	canaries[1].mu.Lock()
	canaries[1].image = "broken"
	canaries[1].mu.Unlock()
	operator.group("status web --wait", "exit status 1", "because n10 failed: after it had applied the revision: workload web.service: it has failed", "revision 2 is on 50 of 50")
	require.Equal(t, canaries, runners("dies"))

	odd.mu.Lock()
	odd.rejects = "three"
	odd.mu.Unlock()
	leader.lead(nodes[1:3])
	operator.write("three")
	var output string
	finished := make(chan error, 1)
	go func() {
		var err error
		output, err = operator.Run("nodectl", "group", "set", "web", "-f", "web.bu", "--settle=1s", "--canary=2", "--soak=2s", "--batch=10%", "--by-label=zone", "--max-failures=1", "--hold", held.Name)
		finished <- err
	}()
	nodes[12].runs("three", false) // in the first batch after the canaries
	leader.cutPower()
	require.Less(t, len(runners("three")), 30, "the leader is lost halfway")
	require.NoError(t, <-finished, output)
	t.Log("\n" + output)
	require.Contains(t, output, "revision 4 is on 47 of 50 nodes; 2 down; 1 failed (n21); 1 held back (n31)")
	require.Less(t, strings.Count(output, "\n"), screen)
	status := operator.MustRun("nodectl", "group", "status", "web")
	t.Log("\n" + status)
	require.Less(t, strings.Count(status, "\n"), screen)
	held.runs("two", false)

	odd.mu.Lock()
	odd.rejects = ""
	odd.mu.Unlock()
	leader.boot()
	dead.boot()
	operator.group("set web --hold=", " is on ")
	allRun(nodes, "three")
}

// lead makes the founder of the cluster the coordinator and the store's leader again. On a busy host, it may have lost either role.
func (n *node) lead(others []*node) {
	coordinates := func() error {
		if name := n.MustRun("kvctl", "get", "--print-value-only", layout.Coordinator); name != n.Name {
			return fmt.Errorf("%q coordinates", name)
		}
		return nil
	}
	if coordinates() != nil {
		for _, other := range others {
			other.StopUnit("noded", syscall.SIGTERM)
		}
		clustertest.Eventually(n.t, coordinates)
		for _, other := range others {
			other.StartUnit("noded")
			other.await("status web", "; 1 down")
		}
	}
	clustertest.Eventually(n.t, func() error {
		own, err := n.Store().Status(n.t.Context(), "https://127.0.0.1:2379")
		if err != nil || own.Leader == own.Header.MemberId {
			return err
		}
		for _, other := range others {
			_, _ = other.Store().MoveLeader(n.t.Context(), own.Header.MemberId) // only a leader can
		}
		return fmt.Errorf("%s is not the leader", n.Name)
	})
}

// timeBatches returns, sorted, the times from the write that begins each batch of a rollout to the write that ends it.
func (n *node) timeBatches(rollOut func()) []time.Duration {
	ctx, cancel := context.WithTimeout(n.t.Context(), 10*time.Minute)
	defer cancel()
	changes := n.Store().Watch(ctx, layout.GroupRollouts+"web", clientv3.WithCreatedNotify())
	<-changes
	result := make(chan []time.Duration, 1)
	go func() {
		var times []time.Duration
		defer func() { result <- times }()
		var began time.Time
		var batch rollout.Batch
		for response := range changes {
			for _, event := range response.Events {
				var r rollout.Rollout
				if json.Unmarshal(event.Kv.Value, &r) != nil || r.Phase == rollout.Done {
					return
				}
				if slices.Equal(r.Batch.Nodes, batch.Nodes) {
					continue
				}
				if len(batch.Nodes) > 0 {
					times = append(times, time.Since(began).Round(10*time.Millisecond))
				}
				batch, began = r.Batch, time.Now()
			}
		}
	}()
	rollOut()
	return slices.Sorted(slices.Values(<-result))
}
