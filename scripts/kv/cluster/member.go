package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A Member is one process of the store and the machine that it believes to be on.
type Member struct {
	Name            string
	cluster, number int
	dir             string // for its data
	disk            bool   // dir is a file system of its own, in memory
	args            []string
	log             *os.File
	limit           *Limit       // may be nil
	delay           atomic.Int64 // of its relay
	cmd             *exec.Cmd
	done            chan struct{} // closed when cmd has ended
}

// Endpoint is where the member takes clients.
func (m *Member) Endpoint() string { return address(m.cluster, clients, m.number) + ":2379" }

func (m *Member) peerURL() string { return "http://" + address(m.cluster, peers, m.number) + ":2380" }

// space is the name of its network namespace, and wire that of its cable to the other members.
func (m *Member) space() string { return fmt.Sprintf("%d.%d", m.cluster, m.number) }
func (m *Member) wire() string  { return "peer" + m.space() }

// PID is that of the process.
func (m *Member) PID() int { return m.cmd.Process.Pid }

// Start starts the process. Its monotonic clock is ahead of ours by the given time, as after a
// reboot: a member must not believe a time that it has written down.
func (m *Member) Start(ahead time.Duration) error {
	seconds := fmt.Sprint(int(ahead.Seconds()))
	args := m.limit.Command(append([]string{"nsenter", "--net=/run/netns/" + m.space(),
		"unshare", "--time", "--monotonic", seconds, "--boottime", seconds}, m.args...)...)
	m.cmd = exec.Command(args[0], args[1:]...)
	m.cmd.Stdout, m.cmd.Stderr = m.log, m.log
	if err := m.cmd.Start(); err != nil {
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
func (m *Member) Cut() error { return run("ip", "link", "set", m.wire(), "down") }

// Split keeps the member from all others that are split too.
func (m *Member) Split() error {
	return run("bridge", "link", "set", "dev", m.wire(), "isolated", "on")
}

// Join undoes Cut and Split.
func (m *Member) Join() error {
	return errors.Join(run("ip", "link", "set", m.wire(), "up"), run("bridge", "link", "set", "dev", m.wire(), "isolated", "off"))
}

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
func (m *Member) plug() error {
	script := strings.NewReplacer("SPACE", m.space(), "CLUSTER", fmt.Sprint(m.cluster), "DIR", m.dir,
		"CLIENT", address(m.cluster, clients, m.number), "PEER", address(m.cluster, peers, m.number)).Replace(`
		mkdir -p DIR
		ip netns add SPACE
		ip -n SPACE link set lo up
		for net in client peer; do
			ip link add ${net}SPACE type veth peer name $net netns SPACE
			ip link set ${net}SPACE master ${net}CLUSTER up
			ip -n SPACE link set $net up
		done
		ip -n SPACE address add CLIENT/24 dev client
		ip -n SPACE address add PEER/24 dev peer`)
	if m.disk {
		script += "\nmount -t tmpfs -o size=300m tmpfs " + m.dir
	}
	return run("sh", "-ec", script)
}
