//go:build full

package scenarios_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// TestKillAtEachStep interrupts a node at each of its calls to systemd in turn, while it
// applies a good config and while it applies and reverts a bad one.
func TestKillAtEachStep(t *testing.T) {
	for name, kill := range map[string]func(*node){
		"helper": func(n *node) { n.KillHelpers() },
		"noded":  func(n *node) { n.StopUnit("noded", syscall.SIGKILL) },
		"power":  (*node).cutPower,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, nodes := startCluster(t, 1)
			n, good := nodes[0], "first"
			n.set(good, "")
			for _, broken := range []bool{false, true} {
				for step := 1; ; step++ {
					image, want := "broken", []string{"exit status 1", "web.service failed"}
					if !broken {
						image, want = fmt.Sprint("v", step), []string{"is on 1 of 1 nodes"}
						good = image
					}
					killed := n.interrupt(step, kill, name == "power", func() error {
						n.write(image)
						return n.tryGroup("set web -f web.bu --settle 0s", want)
					})
					if n.runs(good, false); !killed && step < 8 {
						t.Fatalf("a turn has only %d steps", step-1)
					} else if !killed {
						break
					}
				}
			}
		})
	}
}

// interrupt runs an operator's command, kills at the node's nth call, and brings the node back.
func (n *node) interrupt(call int, kill func(*node), reboot bool, command func() error) (killed bool) {
	struck, finished := make(chan struct{}), make(chan error, 1)
	n.mu.Lock()
	n.at, n.fault = n.calls+call, func() { kill(n); close(struck) }
	n.mu.Unlock()
	go func() { finished <- command() }()
	var err error
	select {
	case <-struck:
		if killed = true; reboot {
			n.boot()
		}
		n.StartUnit("noded")
		err = <-finished
		// The turn can end while the last boot's lease still stands, and the next rollout would find the node offline.
		clustertest.Eventually(n.t, func() error { _, err := n.Run("nodectl", "cluster"); return err })
	case err = <-finished:
	}
	if err != nil {
		n.t.Fatalf("call %d: %v", call, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.at = 0
	return killed
}

// release lets a slow service finish starting.
func (n *node) release() {
	n.runs("slow", true)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.image = "started"
}

func TestLeaderAndCoordinatorLost(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 3)
	c.AwaitVoters(nodes[0].Node, 3)
	nodes[0].set("one", "")
	lost := nodes[0] // it founded the cluster
	if got := lost.MustRun("kvctl", "get", "--print-value-only", layout.Rollouts+"coordinator"); got != lost.Name {
		t.Fatalf("the coordinator is %s", got)
	}
	own, err := lost.Store().Status(t.Context(), "https://127.0.0.1:2379")
	require.NoError(t, err)
	for _, n := range nodes[1:] {
		_, _ = n.Store().MoveLeader(t.Context(), own.Header.MemberId) // only a leader can
	}
	nodes[1].set("slow", "--no-wait")
	nodes[0].release()
	nodes[1].runs("slow", true)
	lost.cutPower()
	nodes[1].release()
	nodes[2].release()
	nodes[1].group("status web --wait", "revision 2 is on 3 of 3 nodes")

	nodes[1].set("three", "", "n1: offline", "revision 3 is on 2 of 3 nodes")
	lost.boot()
	allRun(nodes, "three")
}

func TestPartition(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 3)
	c.AwaitVoters(nodes[0].Node, 3)
	a, b := nodes[0], nodes[1]
	a.set("one", "")

	// The node that has the turn vanishes: the rollout halts, and each side reverts by itself.
	b.mu.Lock()
	b.at, b.fault = b.calls+1, b.Partition
	b.mu.Unlock()
	a.set("lost", "--timeout 30s", "exit status 1", "because n2 failed: the node did not report")
	if allRun(nodes, "one"); !a.ran("lost") || !b.ran("lost") || nodes[2].ran("lost") {
		t.Error("the first two nodes, and only they, should have tried the revision")
	}
	b.group("status web", "n1 ") // from its own replica

	a.set("two", "", "n2: offline", "revision 3 is on 2 of 3 nodes")
	b.runs("one", false)
	b.Heal()
	allRun(nodes, "two")
}

func TestPowerOffDuringARollout(t *testing.T) {
	t.Parallel()
	c, nodes := startCluster(t, 3)
	c.AwaitVoters(nodes[0].Node, 3)
	nodes[0].set("one", "")
	nodes[0].set("slow", "--no-wait")
	nodes[0].release()
	nodes[1].runs("slow", true)
	for _, n := range slices.Backward(nodes) {
		n.cutPower()
	}
	nodes[1].boot() // alone, so without the store
	nodes[1].runs("one", false)
	nodes[0].boot()
	nodes[0].runs("slow", false)
	nodes[2].boot()
	nodes[1].release()
	nodes[2].release()
	nodes[0].await("status web", "revision 2 is on 3 of 3 nodes (done)")
}

// TestMemory rolls out configs of the largest size, which noded only passes on.
func TestMemory(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 1)
	n := nodes[0]
	for i := range 5 {
		n.WriteFile("/big.yaml", fmt.Sprintf("#cloud-config\nwrite_files: [{path: /etc/big, content: %s%d}]\n", strings.Repeat("x", 1<<20-100), i))
		n.group("set big -f big.yaml --settle 0s", "is on 1 of 1 nodes")
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid("noded")))
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kib int
	_, err = fmt.Sscan(rest, &kib)
	if t.Logf("noded has %d KiB of anonymous memory", kib); err != nil || kib > 15<<10 {
		t.Errorf("%d KiB, %v", kib, err)
	}
}
