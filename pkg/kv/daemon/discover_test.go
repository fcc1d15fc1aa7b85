package daemon

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"google.golang.org/grpc/credentials"

	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/internal/discovery"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile/tlstest"
)

// handshake connects as gRPC does to an endpoint whose server shows a certificate. It returns the
// common name of the client's certificate, if there was one.
func handshake(t *testing.T, client *tls.Config, endpoint string, shown tls.Certificate) (string, error) {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	near, err := new(net.Dialer).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = near.Close() }()
	far, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = far.Close() }()
	server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{shown}, ClientAuth: tls.RequestClientCert, NextProtos: []string{"h2"}})
	served := make(chan error, 1)
	go func() { served <- server.HandshakeContext(t.Context()) }()
	_, _, err = credentials.NewTLS(client).ClientHandshake(t.Context(), endpoint, near)
	<-served //nolint:errcheck // the client's result decides
	if chain := server.ConnectionState().PeerCertificates; len(chain) > 0 {
		return chain[0].Subject.CommonName, err
	}
	return "", err
}

func TestWhichDiscoveryServiceIsBelieved(t *testing.T) {
	ca, other := tlstest.New(t), tlstest.New(t)
	cert, key := ca.Issue("member")
	mutual := config.Discovery{Cert: cert, Key: key, CA: ca.File, Insecure: true}
	for name, c := range map[string]struct {
		flags          config.Discovery
		issuer         *tlstest.Authority
		host, endpoint string
		believed       bool
		client         string
	}{
		"its address":           {mutual, ca, "127.0.0.1", "127.0.0.1:2379", true, "member"},
		"its name":              {mutual, ca, "store.test", "store.test:2379", true, "member"},
		"another address":       {mutual, ca, "127.0.0.2", "127.0.0.1:2379", false, ""},
		"a name for an address": {mutual, ca, "other.test", "127.0.0.1:2379", false, ""},
		"another name":          {mutual, ca, "other.test", "store.test:2379", false, ""},
		"another CA":            {mutual, other, "127.0.0.1", "127.0.0.1:2379", false, ""},
		"only a CA":             {config.Discovery{CA: ca.File, Insecure: true}, ca, "127.0.0.1", "127.0.0.1:2379", true, ""},
		"the system's CAs":      {config.Discovery{}, ca, "127.0.0.1", "127.0.0.1:2379", false, ""},
		"no verification":       {config.Discovery{SkipVerify: true}, other, "other.test", "127.0.0.1:2379", true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			shown, err := tls.LoadX509KeyPair(c.issuer.Issue("store", c.host))
			if err != nil {
				t.Fatal(err)
			}
			store, err := new(service).discoveryStore(&c.flags)
			if err != nil || store.TLS == nil {
				t.Fatalf("no TLS: %v", err)
			}
			client, err := handshake(t, store.TLS, c.endpoint, shown)
			if believed := err == nil; believed != c.believed || client != c.client {
				t.Errorf("the handshake gave %v, and the server saw the client %q", err, client)
			}
		})
	}
}

func TestSilentDiscoveryServiceIsGivenUp(t *testing.T) {
	const emptySettings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00" // an HTTP/2 server's preface
	for name, c := range map[string]struct {
		flags    config.Discovery
		greeting string
		within   time.Duration
	}{
		// Without the flag, gRPC waits for 20 s.
		"while connecting": {config.Discovery{Dial: time.Second}, "", 19 * time.Second},
		// The ping comes after 10 s. Without the flag, gRPC waits 20 s more for the answer.
		"once connected": {config.Discovery{Keepalive: time.Second, KeepaliveExpire: time.Millisecond}, emptySettings, 29 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = listener.Close() })
			c.flags.Endpoints = []string{listener.Addr().String()}
			c.flags.Insecure = true
			c.flags.Request = time.Hour
			store, err := new(service).discoveryStore(&c.flags)
			if err != nil {
				t.Fatal(err)
			}
			log, _ := test.NewNullLogger()
			go func() {
				_, _ = discovery.JoinToken(t.Context(), store, "token", "m=http://127.0.0.1:1", logrus.NewEntry(log)) // ends with the test
			}()
			conn, err := listener.Accept()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			if err := conn.SetDeadline(time.Now().Add(c.within)); err != nil {
				t.Fatal(err)
			}
			if _, err := io.WriteString(conn, c.greeting); err != nil {
				t.Fatal(err)
			}
			if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the connection is still open after %v", c.within)
			}
		})
	}
}
