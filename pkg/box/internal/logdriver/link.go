package logdriver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/url"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const dialTimeout = 10 * time.Second

// An address is a server's, as net.Dial takes it.
type address struct {
	network, at string
	tls         bool
}

// parseAddress reads SCHEME://HOST[:PORT] or SCHEME:///PATH. schemes has those that are allowed.
func parseAddress(text, defaultPort string, schemes map[string]address) (address, error) {
	u, err := url.Parse(text)
	if err != nil {
		return address{}, err
	}
	a, ok := schemes[u.Scheme]
	if !ok {
		return a, errors.New("unknown scheme")
	}
	if a.network == "unix" || a.network == "unixgram" {
		a.at = u.Path
		if u.Host != "" || len(u.Path) < 2 {
			return a, errors.New("no absolute path")
		}
		return a, nil
	}
	if u.Path != "" && u.Path != "/" {
		return a, errors.New("a path after the host")
	}
	port := cmp.Or(u.Port(), defaultPort)
	a.at = net.JoinHostPort(cmp.Or(u.Hostname(), "127.0.0.1"), port)
	_, err = strconv.ParseUint(port, 10, 16)
	return a, err
}

// A link is a connection that is made again when it breaks.
type link struct {
	address
	config *tls.Config // for an address with TLS

	alive, retrying    context.Context
	abort, stopRetries context.CancelFunc

	conn      net.Conn // nil when there is none
	socket    syscall.RawConn
	connected time.Time
	unwatch   func() bool
}

func newLink(a address, config *tls.Config) *link {
	l := &link{address: a, config: config}
	l.alive, l.abort = context.WithCancel(context.Background())
	l.retrying, l.stopRetries = context.WithCancel(l.alive)
	return l
}

func (l *link) connect() error {
	ctx, cancel := context.WithTimeout(l.alive, dialTimeout)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, l.network, l.at)
	if err != nil {
		return err
	}
	l.conn, l.connected = plain, time.Now()
	l.unwatch = context.AfterFunc(l.alive, func() { _ = plain.Close() })
	l.socket, err = plain.(syscall.Conn).SyscallConn()
	if err == nil && l.tls {
		config := l.config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(l.at)
		secure := tls.Client(plain, config)
		l.conn = secure
		err = secure.HandshakeContext(ctx)
	}
	if err != nil {
		l.disconnect()
	}
	return err
}

func (l *link) disconnect() {
	if l.conn == nil {
		return
	}
	// Closing a socket with unread data, such as TLS session tickets, resets the connection,
	// and the server may lose the last entries.
	_ = l.socket.Control(func(fd uintptr) { _, _, _ = unix.Recvfrom(int(fd), make([]byte, 16<<10), unix.MSG_DONTWAIT) })
	_ = l.conn.Close()
	l.unwatch()
	l.conn = nil
}

// hungUp reports whether the server has closed the connection. The next write would succeed
// all the same, and be lost.
func (l *link) hungUp() (closed bool) {
	_ = l.socket.Control(func(fd uintptr) {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		closed = n > 0
	})
	return closed
}

// write sends a message, on a new connection if need be.
func (l *link) write(message []byte) error {
	if l.conn != nil && l.hungUp() {
		l.disconnect()
	}
	if l.conn == nil {
		if err := l.connect(); err != nil {
			return err
		}
	}
	_, err := l.conn.Write(message)
	if err != nil {
		l.disconnect()
	}
	return err
}
