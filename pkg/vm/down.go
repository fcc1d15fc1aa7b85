package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// shutdownLimit allows for boxd's two minutes to stop containers.
const shutdownLimit = 3 * time.Minute

// Down shuts the named nodes down, or all of them, and keeps their disks. It cuts the power
// of a node that takes too long, or at once with force.
func (s *Set) Down(ctx context.Context, force bool, names ...string) error {
	return s.change(names, func(nodes []*Node) error { return s.stop(ctx, nodes, force) })
}

// Destroy cuts the power of the named nodes and deletes them. Without names it deletes the whole set.
func (s *Set) Destroy(ctx context.Context, names ...string) error {
	return s.change(names, func(nodes []*Node) error {
		if err := s.stop(ctx, nodes, true); err != nil {
			return err
		}
		for _, n := range nodes {
			// Without its record, what is left of a node counts as garbage.
			if err := errors.Join(os.Remove(n.path(nodeFile)), os.RemoveAll(n.path(""))); err != nil {
				return err
			}
			s.sayf("%s: destroyed", n.Name)
			if n.record.Joined && len(names) > 0 {
				s.sayf("%s: the cluster lists it until you run 'sudo nodectl remove %[1]s' on another node", n.Name)
			}
		}
		if len(names) > 0 {
			return nil
		}
		for number := 1; number <= MaxNodes; number++ {
			if err := os.RemoveAll(s.path(nodeName(number))); err != nil {
				return err
			}
		}
		if err := os.RemoveAll(s.path(bootKeysDir)); err != nil {
			return err
		}
		for _, name := range []string{configFile, keyFile, keyFile + ".pub", sshConfigFile, settingsFile} {
			if err := os.Remove(s.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return nil
	})
}

// change locks the set and selects nodes. It does nothing where there is no set.
func (s *Set) change(names []string, do func([]*Node) error) error {
	if _, err := os.Stat(s.path(settingsFile)); err != nil {
		if len(names) > 0 {
			return fmt.Errorf("cannot find %s: there are no nodes in %s", names[0], s.Dir)
		}
		s.sayf("there are no nodes in %s", s.Dir)
		return nil
	}
	if _, err := s.Settings(); err != nil { // some other program's settings.json
		return err
	}
	lock, err := s.lock()
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	nodes, err := s.Nodes(names...)
	if err != nil {
		return err
	}
	return do(nodes)
}

func (s *Set) stop(ctx context.Context, nodes []*Node, force bool) error {
	errs := make([]error, len(nodes))
	var stopping sync.WaitGroup
	for i, n := range nodes {
		if n.running() {
			if !force {
				s.sayf("%s: shutting down", n.Name)
			}
			stopping.Go(func() { errs[i] = n.stop(ctx, force) })
		}
	}
	stopping.Wait()
	all, err := s.Nodes()
	if err == nil {
		err = s.writeSSHConfig(all)
	}
	return errors.Join(append(errs, err)...)
}

func (n *Node) stop(ctx context.Context, force bool) error {
	if !force && n.insist(ctx, "system_powerdown", shutdownLimit) {
		return nil
	}
	if ctx.Err() == nil && (n.insist(ctx, "quit", 20*time.Second) || ctx.Err() == nil && n.kill(ctx)) {
		if !force {
			n.set.sayf("%s: did not shut down within %s, so its power was cut", n.Name, shutdownLimit)
		}
		return nil
	}
	return errors.Join(fmt.Errorf("cannot stop %s", n.Name), ctx.Err())
}

// kill has the supervisor kill a QEMU whose monitor does not answer.
func (n *Node) kill(ctx context.Context) bool {
	var pid int
	link, _ := os.Readlink(n.path(selfLink))
	if _, err := fmt.Sscanf(link, "/proc/%d/exe", &pid); err != nil {
		return false
	}
	theirs, _ := os.Stat(fmt.Sprintf("/proc/%d/cwd", pid))
	ours, _ := os.Stat(n.path(""))
	return os.SameFile(ours, theirs) && syscall.Kill(pid, syscall.SIGTERM) == nil && n.insist(ctx, "quit", time.Minute)
}

// insist repeats a monitor command until the node is off: a guest that is still booting
// misses its power button.
func (n *Node) insist(ctx context.Context, command string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	once := make(chan struct{}) // closed, so that the monitor is dialled only once
	close(once)
	var sent time.Time
	for n.running() {
		if time.Since(sent) > 5*time.Second {
			_ = n.monitor(ctx, command, once) // QEMU may exit before it replies
			sent = time.Now()
		}
		if !clock.Sleep(ctx, 50*time.Millisecond) {
			return false
		}
	}
	return true
}
