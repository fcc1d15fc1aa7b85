package cluster

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"
)

// hold lets a fault last: sometimes less than an election and a lease, sometimes more.
func (s *soak) hold() { time.Sleep(time.Duration(s.random.Int64N(int64(s.longest)))) }

func (s *soak) kill(n *node) {
	daemons := [][]string{{"kvd"}, {"noded"}, {"boxd"}, {"kvd", "noded", "boxd"}}[s.random.IntN(4)]
	s.t.Logf("kill %v on %s", daemons, n.Name)
	for _, daemon := range daemons {
		if daemon == "boxd" {
			halt(n.boxd, syscall.SIGKILL)
		} else {
			n.StopUnit(daemon, syscall.SIGKILL)
		}
	}
	s.hold()
	for _, daemon := range daemons {
		if daemon == "boxd" {
			s.startEngine(n)
		} else {
			n.StartUnit(daemon)
		}
	}
}

func (s *soak) partition(n *node) {
	s.t.Logf("partition %s", n.Name)
	n.Partition()
	s.hold()
	n.Heal()
}

// fillDisk leaves no byte free for kvd and noded.
func (s *soak) fillDisk(n *node) {
	s.t.Logf("fill the disk of %s", n.Name)
	filler, err := os.Create(n.Root.Path("/var/lib/filler"))
	require.NoError(s.t, err)
	for block := make([]byte, 1<<20); err == nil; {
		_, err = filler.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatal(err)
	}
	s.hold()
	require.NoError(s.t, errors.Join(filler.Close(), os.Remove(filler.Name())))
}

func (s *soak) rollOutConfig() {
	s.revision++
	s.t.Logf("roll out config %d", s.revision)
	want := fmt.Sprint("revision ", s.revision)
	from := s.nodes[s.random.IntN(3)]
	from.WriteFile("/soak.bu", "variant: fcos\nversion: 1.5.0\nstorage:\n  files:\n    - path: /etc/soak\n      contents:\n        inline: "+want+"\n")
	from.MustRun("nodectl", "group", "set", "soak", "-f", "soak.bu", "--settle", "1s")
	for _, n := range s.nodes {
		if got, err := os.ReadFile(n.Root.Path("/etc/soak")); string(got) != want {
			s.t.Fatalf("after the rollout %s has %q, want %q: %v", n.Name, got, want, err)
		}
	}
}
