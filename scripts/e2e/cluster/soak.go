// Package cluster has the end-to-end tests of whole clusters: the library's example,
// rolling updates, and the soak of `make soak`. The nodes are those of package clustertest: the real
// kvd, noded, boxd and updater in network namespaces. The updater writes real slots, to a disk image
// whose boots are simulated.
package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/rack"
)

type soak struct {
	t          *testing.T
	cluster    *clustertest.Cluster
	nodes      []*node
	writers    []*rack.Writer
	random     *rand.Rand
	longest    time.Duration // of a fault
	repository *release.Repository
	slots      string
	updater    string // the applet
	version    int    // the newest release
	revision   int    // of the group's config
}

type node struct {
	*clustertest.Node
	boxd, updater *exec.Cmd
	running       string // the version that it booted
	container     string // what must never change about it
}

// Run fails the test if an acknowledged write is lost, a container restarts, the cluster does not
// recover from a fault, or a daemon's memory grows. Every kind of fault happens at least once,
// however short the duration. The process needs its own mount namespace.
func Run(t *testing.T, duration time.Duration, seed uint64) {
	t.Logf("seed %d", seed)
	s := &soak{t: t, cluster: clustertest.New(t), updater: "soak-updated", random: rand.New(rand.NewPCG(seed, 0)), longest: min(max(duration/20, time.Second), 20*time.Second)}
	s.createRepository()
	s.start()
	stop := s.startWriters()

	// Restarts hide leaks, so after the first half the first node's daemons keep running.
	s.phase(duration/2, s.nodes, true)
	before := s.phase(duration/4, s.nodes[1:], false)
	after := s.phase(duration/4, s.nodes[1:], false)
	for daemon, peak := range after {
		t.Logf("%s: peak anonymous memory %d KiB, then %d KiB", daemon, before[daemon], peak)
		if peak > before[daemon]*3/2+8<<10 {
			t.Errorf("the memory of %s grows", daemon)
		}
	}
	stop()
	s.checkWrites()
}

func (s *soak) start() {
	for range 3 {
		n := &node{Node: s.cluster.Add()}
		s.nodes = append(s.nodes, n)
		state := n.Root.Path("/var/lib")
		require.NoError(s.t, os.MkdirAll(state, 0o755))
		require.NoError(s.t, unix.Mount("tmpfs", state, "tmpfs", 0, "size=256m"))
		s.t.Cleanup(func() { require.NoError(s.t, unix.Unmount(state, unix.MNT_DETACH)) })
		n.WriteFile("/etc/corebox/kvd.env", "KVD_AUTO_COMPACTION_RETENTION=10s\n")
		for _, program := range []string{"/usr/bin/systemctl", "/usr/bin/systemd-run"} { // the configs have no units
			n.WriteFile(program, "#!/bin/sh\n")
			require.NoError(s.t, os.Chmod(n.Root.Path(program), 0o755))
		}
		n.Env = []string{"DOCKER_HOST=unix://" + n.Root.Path("/run/docker.sock")}
		n.PowerOn()
	}
	s.nodes[0].MustRun("nodectl", "init")
	token := s.nodes[0].MustRun("nodectl", "ticket", "--uses", "2")
	for _, n := range s.nodes[1:] {
		n.MustRun("nodectl", "join", token)
	}
	s.cluster.AwaitVoters(s.nodes[0].Node, 3)
	for _, n := range s.nodes {
		s.startContainer(n)
		s.installUpdater(n)
	}
}

// phase injects faults in random order, and returns the peak memory of the first node's daemons in KiB.
func (s *soak) phase(duration time.Duration, killable []*node, updates bool) map[string]int {
	faults := []func(){
		func() { s.kill(killable[s.random.IntN(len(killable))]) },
		func() { s.partition(s.nodes[s.random.IntN(3)]) },
		func() { s.fillDisk(killable[s.random.IntN(len(killable))]) },
		s.rollOutConfig,
	}
	if updates {
		faults = append(faults, s.rollOutUpdate)
	}
	peak := map[string]int{}
	rounds := 0
	for start := time.Now(); rounds == 0 || time.Since(start) < duration; rounds++ {
		for _, i := range s.random.Perm(len(faults)) {
			faults[i]()
			s.awaitRecovery()
			first := s.nodes[0]
			for daemon, pid := range map[string]int{"kvd": first.Pid("kvd"), "noded": first.Pid("noded"), "boxd": first.boxd.Process.Pid, "updated": first.updater.Process.Pid} {
				peak[daemon] = max(peak[daemon], s.anonymousMemory(pid))
			}
		}
	}
	s.t.Logf("the cluster has recovered %d times from each of %d kinds of faults", rounds, len(faults))
	return peak
}

// awaitRecovery waits until all nodes are healthy and every writer has made progress.
func (s *soak) awaitRecovery() {
	s.cluster.AwaitVoters(s.nodes[0].Node, 3)
	for _, w := range s.writers {
		before := w.Acknowledged.Load()
		clustertest.Eventually(s.t, func() error {
			if w.Acknowledged.Load() == before {
				return fmt.Errorf("%s makes no progress", w.Key)
			}
			return nil
		})
	}
	for _, n := range s.nodes {
		if now := n.inspectContainer(); now != n.container {
			s.t.Fatalf("the container on %s was %q and is %q", n.Name, n.container, now)
		}
	}
}

// spawn starts a daemon that clustertest does not manage, with its output in NAME.log.
func (s *soak) spawn(n *node, args ...string) *exec.Cmd {
	cmd := n.Command(args...)
	require.NoError(s.t, n.StartLogged(cmd, args[0]))
	return cmd
}

func halt(cmd *exec.Cmd, signal syscall.Signal) {
	_ = cmd.Process.Signal(signal) // it may have been halted before
	_ = cmd.Wait()                 // it reports the signal
}
