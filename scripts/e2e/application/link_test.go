package application

import (
	"io"
	"net"
	"sync"
	"time"
)

// A link is the way from a distant workstation to the SSH port of a node. It delays each direction and limits its rate.
//
// It counts the round trips in a row with a logical clock, and not by time. What the workstation sends belongs to the
// round trip after the latest one that has come back to it. What the node sends belongs to the latest one that it has got.
type link struct {
	address string // for the workstation
	target  string

	mu       sync.Mutex
	delay    time.Duration // each way
	up, down direction
}

// A direction is shared by all connections of a link.
type direction struct {
	arrived int       // the latest round trip that has reached the other end
	free    time.Time // when it has sent all that it was given
}

// bytesPerSecond is 20 Mbit/s.
const bytesPerSecond = 20_000_000 / 8

type packet struct {
	data      []byte
	roundTrip int
	due       time.Time
}

// newLink returns one without a delay.
func (s *site) newLink(target string) *link {
	listener, err := new(net.ListenConfig).Listen(s.T.Context(), "tcp", "127.0.0.1:0")
	s.Check(err)
	l := &link{address: listener.Addr().String(), target: target}
	s.T.Cleanup(func() { s.Check(listener.Close()) })
	go func() {
		for {
			workstation, err := listener.Accept()
			if err != nil {
				return
			}
			go l.carry(workstation)
		}
	}()
	return l
}

func (l *link) carry(workstation net.Conn) {
	defer func() { _ = workstation.Close() }() // which tells ssh of any failure
	l.mu.Lock()
	handshake := 2 * l.delay // TCP's
	l.mu.Unlock()
	time.Sleep(handshake)
	node, err := net.Dial("tcp", l.target)
	if err != nil {
		return
	}
	go l.forward(node, workstation, &l.up, func() int { return l.down.arrived + 1 })
	l.forward(workstation, node, &l.down, func() int { return l.up.arrived })
}

// forward closes to when from has ended. It calls roundTrip under the lock.
func (l *link) forward(to io.WriteCloser, from io.Reader, d *direction, roundTrip func() int) {
	packets := make(chan packet, 1<<12)
	go func() {
		defer close(packets)
		for {
			data := make([]byte, 16<<10)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			l.mu.Lock()
			d.free = time.Now().Add(max(0, time.Until(d.free)) + time.Duration(n)*time.Second/bytesPerSecond)
			p := packet{data[:n], roundTrip(), d.free.Add(l.delay)}
			l.mu.Unlock()
			packets <- p
		}
	}()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		l.mu.Lock()
		d.arrived = max(d.arrived, p.roundTrip)
		l.mu.Unlock()
		_, _ = to.Write(p.data) // the other direction sees that the connection has ended
	}
	_ = to.Close() // likewise
}

// measure runs a command while a round trip takes some time. It returns how many the command has made in a row.
func (l *link) measure(roundTrip time.Duration, command func()) (count int, took time.Duration) {
	l.mu.Lock()
	l.delay = roundTrip / 2
	// What an earlier command has left on the way must not count.
	before := max(l.up.arrived, l.down.arrived) + 1
	l.up.arrived, l.down.arrived = before, before
	l.mu.Unlock()
	began := time.Now()
	command()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = 0
	return l.down.arrived - before, time.Since(began)
}
