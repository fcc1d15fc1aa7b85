package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/app/portforward"
	"github.com/corebox-os/corebox/pkg/base/thread"
)

// This file starts the sessions of `appctl cp` and `appctl forward`.

// dialTimeout is for a server whose backlog is full.
const dialTimeout = 30 * time.Second

// describeAccess returns the words for the log that say what is copied or forwarded.
func describeAccess(r console.Request) (words []string) {
	switch c := r.Copy; {
	case c.Salvage:
		words = []string{"from the leftover", c.Leftover, c.Path, c.Mount}
	case c.Name != "":
		words = []string{"upload", c.Name, c.Path}
	case c.Snapshot != "":
		words = []string{"download", c.Path, "from the snapshot", c.Snapshot}
	case c.Path != "":
		words = []string{"download", c.Path}
	}
	for _, port := range r.Ports {
		words = append(words, strconv.Itoa(int(port)))
	}
	return words
}

// noContainer takes a service that does not run. The helper finds or creates its container.
func (s session) noContainer(context.Context) (string, error) { return "-", nil }

func (s session) copy(ctx context.Context, r console.Request) (console.Process, error) {
	return backend.StartCopy(ctx, s.root, backend.Copy{Group: s.group, Service: s.service, Copy: r.Copy}, os.Stderr)
}

// A forwarder connects to ports of one run of a container. The client asks for a new session after that.
type forwarder struct {
	*io.PipeWriter // its input
	session
	input *io.PipeReader
	ports []uint16
}

func (s session) forward(_ context.Context, r console.Request) (console.Process, error) {
	f := &forwarder{session: s, ports: r.Ports}
	f.input, f.PipeWriter = io.Pipe()
	return f, nil
}

func (f *forwarder) CloseWrite() error   { return f.Close() }
func (f *forwarder) Resize(console.Size) {}

func (f *forwarder) Wait(ctx context.Context, stdout, _ io.Writer) (status int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, func() { _ = f.input.Close() }) // which never fails
	exit := f.boxd.ContainerWait(ctx, f.container, client.ContainerWaitOptions{Condition: container.WaitConditionNotRunning})
	go func() { // it ends with ctx
		select {
		case <-exit.Result:
			cancel(fmt.Errorf("the container %s has stopped", f.container))
		case err := <-exit.Error:
			cancel(fmt.Errorf("cannot watch the container %s: %w", f.container, err))
		}
	}()
	link := portforward.Link{Out: stdout, Dial: f.dial}
	err = link.Run(f.input)
	return 0, cmp.Or(context.Cause(ctx), err)
}

// dial connects from inside the container's network namespace: to its localhost, or else to one of its addresses.
func (f *forwarder) dial(ctx context.Context, port uint16) (conn *net.TCPConn, err error) {
	if !slices.Contains(f.ports, port) { // the log has only the session's ports
		return nil, fmt.Errorf("the session is not for the port %d", port)
	}
	namespace, addresses, err := f.network(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot enter the network of %s: %w", f.container, err)
	}
	defer func() { _ = namespace.Close() }() // it was not written
	err = thread.Run(func() (first error) {
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		dialer := net.Dialer{Timeout: dialTimeout}
		for _, address := range addresses {
			conn, err = dialer.DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(address, port))
			if err == nil {
				return nil
			}
			first = cmp.Or(first, err)
		}
		return first
	})
	if errors.Is(err, unix.ECONNREFUSED) {
		return nil, fmt.Errorf("nothing listens on the port %d in %s", port, f.container)
	}
	return conn, err
}

// network looks at the container again AFTER it has opened the namespace, because another process may have got the PID.
func (f *forwarder) network(ctx context.Context) (namespace *os.File, addresses []netip.Addr, err error) {
	before, err := f.boxd.ContainerInspect(ctx, f.container, client.ContainerInspectOptions{})
	if err != nil {
		return nil, nil, err
	}
	namespace, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", before.Container.State.Pid))
	if err != nil {
		return nil, nil, err
	}
	after, err := f.boxd.ContainerInspect(ctx, f.container, client.ContainerInspectOptions{})
	if err != nil || after.Container.State.Pid != before.Container.State.Pid {
		_ = namespace.Close() // it was not written
		return nil, nil, cmp.Or(err, errors.New("it has stopped"))
	}
	addresses = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	for _, endpoint := range after.Container.NetworkSettings.Networks {
		if endpoint.IPAddress.IsValid() {
			addresses = append(addresses, endpoint.IPAddress)
		}
	}
	return namespace, addresses, nil
}
