// Package testbed makes the hosts on which tests run nodes: network namespaces, the switches between
// them, faults of their links, and cgroups. What runs on a host is up to the caller: the image's
// systemd (scripts/internal/lab), the test's own binary (clustertest), or kvd and etcd (scripts/kv).
// It is no part of corebox, and is public only because both pkg and scripts import it.
package testbed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/thread"
)

// Enter runs a shell script, and then this program again, with a network and mounts of its own and
// with further options of unshare(1). It returns only in there, with the host that it runs on.
func Enter(script string, options ...string) (*Host, error) {
	const inside = "COREBOX_INSIDE"
	if os.Getenv(inside) != "" {
		return Self()
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("/bin/sh", "-ec", script+"\n"+`exec unshare --net --mount "$@"`, "sh")
	cmd.Args = slices.Concat(cmd.Args, options, []string{self}, os.Args[1:])
	cmd.Env = append(os.Environ(), inside+"=1")
	if !slices.Contains(options, "--fork") {
		return nil, syscall.Exec(cmd.Path, cmd.Args, cmd.Env)
	}
	// An unshare that forks ignores SIGTERM, so this process stays to receive it.
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); cmd.ProcessState == nil {
		return nil, fmt.Errorf("cannot start unshare: %w", err)
	}
	os.Exit(cmd.ProcessState.ExitCode())
	return nil, nil
}

// A Host is a network namespace, with a thread in it that is the parent of its processes.
type Host struct {
	// Close kills the processes that Start has started. The namespace ends with its last process or socket.
	Close func()

	namespace string // its path
	work      chan func()
	closed    <-chan struct{}
}

// NewHost returns a host that has only its loopback interface. It needs root, or Enter.
func NewHost() (*Host, error) { return newHost(unix.CLONE_NEWNET) }

// Self returns the host on which this process runs. Call Enter BEFORE.
func Self() (*Host, error) { return newHost(0) }

func newHost(unshare int) (*Host, error) {
	ctx, cancel := context.WithCancel(context.Background())
	h := &Host{Close: cancel, work: make(chan func()), closed: ctx.Done()}
	entered := make(chan error)
	go func() { _ = thread.Run(func() error { return h.serve(unshare, entered) }) }() // entered has the error
	if err := <-entered; err != nil {
		return nil, fmt.Errorf("cannot create a network namespace: %w", err)
	}
	return h, h.Shell("ip link set lo up")
}

func (h *Host) serve(unshare int, entered chan<- error) error {
	h.namespace = fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid())
	err := unix.Unshare(unshare)
	for entered <- err; err == nil; {
		select {
		case work := <-h.work:
			work()
		case <-h.closed:
			return nil
		}
	}
	return err
}

// Start starts a command on the host.
func (h *Host) Start(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	started := make(chan error)
	select {
	case h.work <- func() { started <- cmd.Start() }:
		return <-started
	case <-h.closed:
		return errors.New("the host is closed")
	}
}

// Shell runs a script on the host, with the system's programs rather than those under test.
func (h *Host) Shell(script string, args ...string) error {
	var output bytes.Buffer
	cmd := exec.Command("/bin/sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Env, cmd.Stderr = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, &output
	err := h.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("cannot run %q with %q: %w: %s", script, args, err, &output)
	}
	return nil
}

// Kill kills the host's processes that have exactly these arguments, and reports whether there were any.
func (h *Host) Kill(args ...string) (found bool, err error) {
	own, err := os.Readlink(h.namespace)
	if err != nil {
		return false, err
	}
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		if namespace, _ := os.Readlink(dir + "/ns/net"); namespace != own { // empty once it has exited
			continue
		}
		has, _ := os.ReadFile(dir + "/cmdline")
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil && string(has) == strings.Join(args, "\x00")+"\x00" {
			found = syscall.Kill(pid, syscall.SIGKILL) == nil || found
		}
	}
	return found, nil
}

// Do calls work in the host's network namespace. Sockets that it opens stay there.
func (h *Host) Do(work func() error) error {
	namespace, err := os.Open(h.namespace)
	if err != nil {
		return err
	}
	err = thread.Run(func() error {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return work()
	})
	return errors.Join(err, namespace.Close())
}

// Dial connects from the host to an IP address and port.
// Only its socket is made in the namespace, so a dial that hangs does not occupy a thread.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	replace := func(_, _ string, raw syscall.RawConn) (err error) {
		controlErr := raw.Control(func(fd uintptr) { err = h.Do(func() error { return replaceSocket(int(fd)) }) })
		return cmp.Or(controlErr, err)
	}
	return (&net.Dialer{Control: replace}).DialContext(ctx, network, address)
}

// replaceSocket puts a socket of this thread's network namespace in the place of an unused one.
func replaceSocket(fd int) error {
	domain, errDomain := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
	kind, errKind := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
	if err := errors.Join(errDomain, errKind); err != nil {
		return err
	}
	replacement, err := unix.Socket(domain, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Dup3(replacement, fd, unix.O_CLOEXEC), unix.Close(replacement))
}
