package contexts

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/bulk"
)

// An upgrading listener stands for noded. Its connections have been upgraded to a relay, and count their writes.
type upgrading struct {
	net.Listener
	writes *atomic.Int32
}

func (l upgrading) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if _, err := http.ReadRequest(bufio.NewReader(conn)); err != nil {
		return nil, err
	}
	_, err = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nCorebox-Relay-Status: {}\r\n\r\n")
	return countedConn{bulk.JoinRecords(conn), l.writes}, err
}

type countedConn struct {
	net.Conn
	writes *atomic.Int32
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestATunnelTakesLargeFrames(t *testing.T) {
	const pieces = 12 // which fit into the stream's window
	dump := make([]byte, pieces*bulk.MaxPiece)
	_, _ = rand.NewChaCha8([32]byte{}).Read(dump)
	withCertificate := httptest.NewTLSServer(nil)
	withCertificate.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = bulk.Copy(w, bytes.NewReader(dump)) // the client compares it
	})}
	server.Protocols.SetUnencryptedHTTP2(true)
	var writes atomic.Int32
	go func() {
		_ = server.Serve(upgrading{tls.NewListener(bulk.Listener(listener), withCertificate.TLS), &writes}) // it ends with Close
	}()
	defer func() { _ = server.Close() }()

	carrier, err := tls.Dial("tcp", listener.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	require.NoError(t, err)
	r := &relay{carrier: carrier}
	defer r.close()
	require.NoError(t, r.handshake(t.Context(), carrier))
	received, err := io.ReadAll(r.dial(t.Context(), "node:2382"))
	require.NoError(t, err)
	require.True(t, bytes.Equal(dump, received))
	require.Less(t, writes.Load(), int32(4*pieces), "frames of 16 KiB would take sixteen writes for each piece")
}
