package testbed

import (
	"context"
	"net"
	"slices"
	"time"
)

// Relay forwards the TCP connections to an address of the host to another, until this process exits.
// It delays both directions, because many kernels lack netem.
func (h *Host) Relay(from, to string, oneWay func() time.Duration) error {
	var listener net.Listener
	err := h.Do(func() (err error) {
		listener, err = net.Listen("tcp", from)
		return err
	})
	if err != nil {
		return err
	}
	go func() {
		for outer, err := listener.Accept(); err == nil; outer, err = listener.Accept() {
			inner, err := h.Dial(context.Background(), "tcp", to)
			if err != nil {
				_ = outer.Close() // the server is down
				continue
			}
			go relay(inner, outer, oneWay)
			go relay(outer, inner, oneWay)
		}
	}()
	return nil
}

// relay copies one direction, and closes both connections at its end.
func relay(to, from net.Conn, delay func() time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	wire := make(chan packet, 256)
	go func() {
		defer close(wire)
		buffer := make([]byte, 64<<10)
		for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
			wire <- packet{slices.Clone(buffer[:n]), time.Now().Add(delay())}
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
