package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed"
)

// A Member is one process of the store and the machine that it believes to be on.
type Member struct {
	Name            string
	cluster, number int
	dir             string // for its data
	disk            bool   // dir is a file system of its own, in memory
	args            []string
	log             *os.File
	limit           *testbed.Cgroup // may be nil
	delay           atomic.Int64    // of its relay
	host            *testbed.Host
	wire            *testbed.Link // to the other members
	cmd             *exec.Cmd
	done            chan struct{} // closed when cmd has ended
}

// Endpoint is where the member takes clients.
func (m *Member) Endpoint() string { return address(m.cluster, clients, m.number) + ":2379" }

// PeerURL is where the other members reach this one.
func (m *Member) PeerURL() string { return "http://" + address(m.cluster, peers, m.number) + ":2380" }

// PID is that of the process.
func (m *Member) PID() int { return m.cmd.Process.Pid }

// Start starts the process. Its monotonic clock is ahead of ours by the given time, as after a
// reboot: a member must not believe a time that it has written down.
func (m *Member) Start(ahead time.Duration) error {
	seconds := fmt.Sprint(int(ahead.Seconds()))
	args := m.limit.Limited(append([]string{"unshare", "--time", "--monotonic", seconds, "--boottime", seconds}, m.args...)...)
	m.cmd = exec.Command(args[0], args[1:]...)
	m.cmd.Stdout, m.cmd.Stderr = m.log, m.log
	if err := m.host.Start(m.cmd); err != nil {
		return fmt.Errorf("cannot start %s: %w", m.Name, err)
	}
	m.done = make(chan struct{})
	go func(cmd *exec.Cmd, done chan struct{}) {
		defer close(done)
		_ = cmd.Wait() // the test ends it with signals
	}(m.cmd, m.done)
	return nil
}

// Running says whether the process has not ended by itself or by Kill.
func (m *Member) Running() bool {
	select {
	case <-m.done:
		return false
	default:
		return true
	}
}

// Kill ends the process at once.
func (m *Member) Kill() {
	_ = m.cmd.Process.Kill() // it may have ended
	m.Wait()
}

// Wait returns when the process has ended.
func (m *Member) Wait() { <-m.done }

// Pause stops the process in its tracks, and Resume lets it go on as if no time had passed.
func (m *Member) Pause() error  { return m.signal(syscall.SIGSTOP) }
func (m *Member) Resume() error { return m.signal(syscall.SIGCONT) }

func (m *Member) signal(s os.Signal) error {
	if err := m.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("cannot send %v to %s: %w", s, m.Name, err)
	}
	return nil
}

// Cut takes the member from the network of the members; clients still reach it.
func (m *Member) Cut() error { return m.wire.Cut() }

// Split keeps the member from all others that are split too.
func (m *Member) Split() error { return m.wire.Isolate() }

// Join undoes Cut and Split.
func (m *Member) Join() error { return m.wire.Heal() }

// SetDelay delays everything on the connections that peers make to the member, in both
// directions. Its cluster must have Config.Relay.
func (m *Member) SetDelay(oneWay time.Duration) { m.delay.Store(int64(oneWay)) }

// SetLimit takes effect at the member's next start. It may be nil.
func (m *Member) SetLimit(l *testbed.Cgroup) { m.limit = l }

// Throttle limits what the member receives from its peers, in bits per second; 0 lifts the limit.
func (m *Member) Throttle(bits int) error { return m.wire.Throttle(bits) }

// Fill leaves no room on the member's disk, and Empty gives it back.
func (m *Member) Fill() error {
	var space unix.Statfs_t
	if err := unix.Statfs(m.dir, &space); err != nil {
		return err
	}
	file, err := os.Create(m.ballast())
	if err != nil {
		return err
	}
	defer file.Close()
	if err := unix.Fallocate(int(file.Fd()), 0, 0, int64(space.Bavail)*space.Bsize); err != nil && !errors.Is(err, unix.ENOSPC) {
		return fmt.Errorf("cannot fill %s: %w", m.dir, err)
	}
	return nil
}

func (m *Member) Empty() error {
	if err := os.Remove(m.ballast()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (m *Member) ballast() string { return filepath.Join(m.dir, "ballast") }

// plug connects the member to the networks of clients and of members, with a disk of its own.
func (m *Member) plug(clientSwitch, peerSwitch *testbed.Switch) (err error) {
	if m.host, err = testbed.NewHost(); err != nil {
		return err
	}
	if _, err := clientSwitch.Plug(m.host, "client", m.number, address(m.cluster, clients, m.number)); err != nil {
		return err
	}
	if m.wire, err = peerSwitch.Plug(m.host, "peer", m.number, address(m.cluster, peers, m.number)); err != nil {
		return err
	}
	script := `mkdir -p "$1"`
	if m.disk {
		script += `; mount -t tmpfs -o size=300m tmpfs "$1"`
	}
	return m.host.Shell(script, m.dir)
}
