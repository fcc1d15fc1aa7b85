package cluster

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Many kernels lack netem, so latency comes from a relay before each member's peer port.
const relayedAddress = "127.0.0.1:2381"

// SetDelay delays everything on the connections that peers make to the member, in both
// directions. Its cluster must have Config.Relay.
func (m *Member) SetDelay(oneWay time.Duration) { m.delay.Store(int64(oneWay)) }

// Throttle limits what the member receives from its peers, in bits per second; 0 lifts the limit.
func (m *Member) Throttle(bits int) error {
	if bits == 0 {
		return run("tc", "qdisc", "delete", "dev", m.wire(), "root")
	}
	return run("sh", "-ec", fmt.Sprintf(`
		tc qdisc add dev %[1]s root handle 1: htb default 1
		tc class add dev %[1]s parent 1: classid 1:1 htb rate %[2]dbit quantum 9000`, m.wire(), bits))
}

// inside calls open in the member's network namespace, which the socket keeps.
func inside[Socket io.Closer](m *Member, open func() (Socket, error)) (socket Socket, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and the thread ends with the goroutine
		var space *os.File
		space, err = os.Open("/run/netns/" + m.space())
		if err != nil {
			return
		}
		defer func() { _ = space.Close() }()
		err = unix.Setns(int(space.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			socket, err = open()
		}
	}()
	<-done
	return socket, err
}

// startRelay serves the member's peer address for as long as this process runs.
func (m *Member) startRelay() error {
	listener, err := inside(m, func() (net.Listener, error) { return net.Listen("tcp", m.peerURL()[len("http://"):]) })
	if err != nil {
		return fmt.Errorf("cannot start the relay of %s: %w", m.Name, err)
	}
	go func() {
		for {
			outer, err := listener.Accept()
			if err != nil {
				return
			}
			inner, err := inside(m, func() (net.Conn, error) { return net.Dial("tcp", relayedAddress) })
			if err != nil {
				_ = outer.Close() // the member is down
				continue
			}
			go m.relay(inner, outer)
			go m.relay(outer, inner)
		}
	}()
	return nil
}

// relay copies one direction, and closes both connections at its end.
func (m *Member) relay(to, from net.Conn) {
	type packet struct {
		data []byte
		due  time.Time
	}
	wire := make(chan packet, 256)
	go func() {
		defer close(wire)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			wire <- packet{append([]byte(nil), buffer[:n]...), time.Now().Add(time.Duration(m.delay.Load()))}
		}
	}()
	for p := range wire {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			_ = from.Close() // which ends the reader
		}
	}
	_ = to.Close()
	_ = from.Close()
}
