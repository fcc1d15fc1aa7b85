package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/vm/internal/ether"
)

// Ready is what Await has found.
type Ready struct {
	Nodes       []Status
	Development bool     // node1 runs a development image, whose store is open to the host
	Cluster     bool     // the nodes are joined
	Notes       []string // what the user should know
}

// Await waits until the nodes have booted, applies a config that has changed since a node was
// created, and joins several nodes into a cluster. It can be interrupted and repeated.
func (s *Set) Await(ctx context.Context) (ready Ready, err error) {
	settings, err := s.Settings()
	if err != nil {
		return ready, err
	}
	nodes, err := s.Nodes()
	if err != nil {
		return ready, err
	}
	outdated := 0
	for _, n := range nodes {
		development, failed, err := n.awaitBoot(ctx)
		if err != nil {
			return ready, err
		}
		if err := n.checkSecure(ctx); err != nil {
			return ready, err
		}
		s.sayf("%s: ready", n.Name)
		ready.Nodes = append(ready.Nodes, n.Status())
		ready.Development = ready.Development || development && n.number == 1
		if len(failed) > 0 {
			ready.Notes = append(ready.Notes, fmt.Sprintf("On %s, these units have failed: %s.", n.Name, strings.Join(failed, ", ")))
		}
		if current, err := stamp(settings.Image); err == nil && current != n.record.Image {
			outdated++
		}
	}
	if outdated == len(nodes) {
		ready.Notes = append(ready.Notes, "The image has changed, but existing nodes keep their disks. To boot the new one, run 'corebox vm destroy' first.")
	}
	ready.Cluster = settings.Cluster || len(nodes) > 1 && !settings.NoCluster
	return ready, s.converge(ctx, ready.Cluster)
}

func (s *Set) converge(ctx context.Context, cluster bool) error {
	lock, err := s.lock()
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	nodes, err := s.Nodes()
	if err != nil {
		return err
	}
	config, err := s.config()
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if err := n.configure(ctx, config); err != nil {
			return err
		}
	}
	if cluster {
		return s.join(ctx, nodes)
	}
	return nil
}

// bootReport prints a line for a development image, and one for each failed unit.
const bootReport = `sudo sh -c 'systemctl is-system-running --wait >/dev/null; grep -ow corebox.dev /proc/cmdline; systemctl --failed --no-legend --plain'`

func (n *Node) awaitBoot(ctx context.Context) (development bool, failed []string, err error) {
	for {
		output, err := n.run(ctx, nil, bootReport)
		if err == nil {
			for line := range strings.Lines(output) {
				if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); name == "corebox.dev" {
					development = true
				} else {
					failed = append(failed, name)
				}
			}
			return development, failed, nil
		}
		if !n.running() {
			return false, nil, fmt.Errorf("%s stopped before it was ready; see %s", n.Name, n.path(consoleLog))
		}
		if !clock.Sleep(ctx, 2*time.Second) {
			return false, nil, fmt.Errorf("%s is not ready, and keeps running; see %s: %w", n.Name, n.path(consoleLog), errors.Join(ctx.Err(), err))
		}
	}
}

func (n *Node) configure(ctx context.Context, config []byte) error {
	if n.record.Config == digest(config) {
		return nil
	}
	if _, err := n.run(ctx, n.nodeConfig(config), "sudo nodectl config apply -"); err != nil {
		return err
	}
	n.set.sayf("%s: applied the changed config", n.Name)
	n.record.Config = digest(config)
	return errors.Join(n.writeSeed(config), n.save())
}

// slowStore is for emulated nodes on a busy host. With kvd's defaults they miss heartbeats, and the
// elections take the CPU time that they would need to recover.
const slowStore = "# Written by corebox vm, because this node is emulated.\nKVD_HEARTBEAT_INTERVAL=1000\nKVD_ELECTION_TIMEOUT=10000\n"

// join makes the first node found a cluster, unless one has joined before, and adds the rest.
func (s *Set) join(ctx context.Context, nodes []*Node) error {
	const options = " --timeout 10m --subnet " + ether.Subnet // an offline node has no default route to go by
	member := nodes[max(0, slices.IndexFunc(nodes, func(n *Node) bool { return n.record.Joined }))]
	for _, n := range nodes {
		if n.record.Joined {
			continue
		}
		if n.record.Emulated {
			if _, err := n.run(ctx, []byte(slowStore), "sudo sh -c 'mkdir -p /etc/corebox; [ -e /etc/corebox/kvd.env ] || cat >/etc/corebox/kvd.env'"); err != nil {
				return err
			}
		}
		if n == member {
			if _, err := n.run(ctx, nil, "sudo nodectl init"+options); err != nil {
				return err
			}
			s.sayf("%s: created the cluster", n.Name)
		} else {
			token, err := member.run(ctx, nil, "sudo nodectl ticket")
			if err != nil {
				return err
			}
			if _, err := n.run(ctx, []byte(token), "sudo nodectl join"+options+" -"); err != nil {
				return err
			}
			s.sayf("%s: joined", n.Name)
		}
		n.record.Joined = true
		if err := n.save(); err != nil {
			return err
		}
	}
	return nil
}

// run returns the standard output of a command on the node.
func (n *Node) run(ctx context.Context, input []byte, command string) (string, error) {
	// A connection made before the guest has its address only gets through on a late retry.
	cmd, err := n.SSH(ctx, []string{"-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=10", "-o", "ServerAliveCountMax=12"}, command)
	if err != nil {
		return "", err
	}
	cmd.Stdin = bytes.NewReader(input)
	output, err := cmd.Output()
	if exit, isExit := errors.AsType[*exec.ExitError](err); isExit {
		return "", fmt.Errorf("cannot run a command on %s: %w: %s", n.Name, err, bytes.TrimSpace(append(output, exit.Stderr...)))
	}
	return string(output), err
}
