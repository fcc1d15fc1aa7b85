package daemon

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
)

// A door is one address where others come. It looks at how a connection begins and hands it
// to the server that speaks so: gRPC has its own HTTP/2, which is faster than net/http's.
type door struct {
	net.Listener
	name       string      // in the log: client, peer or metrics
	plain      bool        // whether it takes connections without TLS
	loopback   bool        // whether it takes them from loopback addresses
	tls        *tls.Config // for those with; nil when it takes none
	grpc, http *queue      // nil when the door is not for them
	traffic    traffic
	keeper     *tlsfile.Keeper
	guard      *guard
	log        *logrus.Entry
}

// traffic is what went through, in bytes.
type traffic struct{ in, out atomic.Uint64 }

// patience is how long a connection may take to begin.
const patience = 10 * time.Second

// handshakeTimeout is long because an overloaded member makes no progress on handshakes that start over.
const handshakeTimeout = time.Minute

// run takes connections until the listener is closed.
func (d *door) run() error {
	for {
		conn, err := d.Accept()
		var busy interface{ Temporary() bool }
		switch {
		case err == nil:
			go d.admit(conn)
		case errors.As(err, &busy) && busy.Temporary(): // too many files are open
			d.log.WithError(err).Warn("cannot accept a connection")
			time.Sleep(100 * time.Millisecond)
		default:
			return err
		}
	}
}

func (d *door) admit(conn net.Conn) {
	conn.SetDeadline(time.Now().Add(patience))
	first := make([]byte, 4)
	if _, err := io.ReadFull(conn, first); err != nil {
		conn.Close() // such as a probe that wants to know whether somebody listens
		return
	}
	const handshake = 22 // RFC 8446, section 5.1
	begun := &begun{Conn: conn, first: first, traffic: &d.traffic}
	if d.tls != nil && (first[0] == handshake || !d.plain && !(d.loopback && fromLoopback(conn))) {
		d.secure(begun)
		return
	}
	conn.SetDeadline(time.Time{})
	if string(first) == "PRI " { // RFC 9113, section 3.4
		d.hand(begun, d.grpc, d.http)
	} else {
		d.hand(begun, d.http, d.grpc)
	}
}

func (d *door) secure(conn *begun) {
	conn.SetDeadline(time.Now().Add(handshakeTimeout))
	secured := tls.Server(conn, d.tls)
	if err := secured.Handshake(); err != nil {
		d.reject(secured, err)
		return
	}
	if err := d.guard.admit(d, conn, secured.ConnectionState()); err != nil {
		d.reject(secured, err)
		return
	}
	conn.SetDeadline(time.Time{})
	if secured.ConnectionState().NegotiatedProtocol == "h2" {
		d.hand(secured, d.grpc, d.http)
	} else {
		d.hand(secured, d.http, d.grpc)
	}
}

func (d *door) reject(conn *tls.Conn, err error) {
	defer conn.Close()
	log := d.log.WithError(err).WithField("remote-addr", conn.RemoteAddr().String())
	if errors.Is(err, io.EOF) {
		log.Debug("connection closed before the TLS handshake completed")
		return
	}
	if noTLS, ok := errors.AsType[tls.RecordHeaderError](err); ok && noTLS.Conn != nil {
		io.WriteString(noTLS.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nthis port requires TLS: use https\n")
	}
	if certs := conn.ConnectionState().PeerCertificates; len(certs) > 0 {
		log = log.WithFields(logrus.Fields{"subject": certs[0].Subject.String(), "dns-names": certs[0].DNSNames, "ip-addresses": certs[0].IPAddresses})
	}
	log.Warn("rejected connection on " + d.name + " endpoint")
}

// hand gives the connection to the server it is for or, at a door that is not for that one,
// to the other, which knows how to refuse.
func (d *door) hand(conn net.Conn, to, or *queue) {
	if to == nil {
		to = or
	}
	to.put(conn)
}

// protocols chooses what to speak with a client that has TLS. One that could do without
// HTTP/2, as curl and browsers, does not want gRPC.
func (d *door) protocols(offered []string) []string {
	if d.grpc != nil && d.http != nil && slices.Contains(offered, "http/1.1") {
		return []string{"http/1.1"}
	}
	if d.grpc == nil {
		return []string{"h2", "http/1.1"}
	}
	return []string{"h2"}
}

// begun is a connection whose first bytes were read already.
type begun struct {
	net.Conn
	first   []byte
	traffic *traffic
	closed  func() // may be nil
}

func (b *begun) Close() error {
	if b.closed != nil {
		b.closed()
	}
	return b.Conn.Close()
}

func (b *begun) Read(p []byte) (n int, err error) {
	if len(b.first) > 0 {
		n = copy(p, b.first)
		b.first = b.first[n:]
	} else {
		n, err = b.Conn.Read(p)
	}
	b.traffic.in.Add(uint64(n))
	return n, err
}

func (b *begun) Write(p []byte) (int, error) {
	n, err := b.Conn.Write(p)
	b.traffic.out.Add(uint64(n))
	return n, err
}
