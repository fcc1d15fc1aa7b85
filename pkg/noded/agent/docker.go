package agent

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// runDocker serves boxd's socket over mutual TLS. boxd's own TLS listener would give root to every
// certificate of the CA, a reader's too, and follows neither renewals nor revocations.
func runDocker(ctx context.Context, env *Env) error {
	listener, err := net.Listen("tcp", fmt.Sprintf(":%d", layout.EnginePort))
	if errors.Is(err, syscall.EADDRINUSE) {
		env.Log.WithError(err).Warn("not serving the Docker API")
		<-ctx.Done()
	}
	if err != nil {
		return err
	}
	return serveDocker(ctx, env, listener, env.outbox.Add)
}

func serveDocker(ctx context.Context, env *Env, listener net.Listener, record func(events.Event)) error {
	log := &dockerLog{node: env.Name, record: record}
	config := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		pair, err := env.Access.Certificate()
		if err != nil {
			return nil, err
		}
		roots, err := env.Access.Roots()
		return &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*pair}, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert}, err
	}}
	return accept(ctx, listener, func(ctx context.Context, plain net.Conn) {
		client := tls.Server(plain, config)
		if err := plain.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
			return
		}
		if err := client.HandshakeContext(ctx); err != nil {
			return
		}
		defer func() { _ = client.CloseWrite() }() // accept closes the rest
		chain := client.ConnectionState().PeerCertificates
		if err := mayUseDocker(env, chain); err != nil {
			refuseHTTP(client, http.StatusForbidden, err)
			return
		}
		server, err := (&net.Dialer{}).DialContext(ctx, "unix", env.Root.Path(boxconn.Socket))
		if err != nil {
			refuseHTTP(client, http.StatusBadGateway, err)
			return
		}
		_ = plain.SetDeadline(time.Time{}) // it fails on a closed connection only
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			defer cancel()
			for _, changed := env.state.get(); ctx.Err() == nil && mayUseDocker(env, chain) == nil; _, changed = env.state.get() {
				select {
				case <-ctx.Done():
				case <-changed:
				case <-time.After(time.Minute):
				}
			}
		}()
		requests, passed := io.Pipe()
		defer func() { _ = requests.Close() }() // it never fails
		go func() {
			see := func(r dockerRequest) { log.add(events.AuthorOf(chain[0]), r) }
			passed.CloseWithError(passRequests(passed, bufio.NewReader(client), see)) // io.EOF is a half-close
		}()
		splice(ctx, client, requests, server)
	})
}

func mayUseDocker(env *Env, chain []*x509.Certificate) error {
	role := layout.Operator
	if pki.HasRole(chain[0], layout.Engine) {
		role = layout.Engine
	}
	return caller.Verify(chain, role, env.trust(), time.Now())
}

// refuseHTTP answers one request with an error of the Docker API.
func refuseHTTP(conn net.Conn, code int, reason error) {
	if _, err := http.ReadRequest(bufio.NewReader(conn)); err != nil {
		return
	}
	body, _ := json.Marshal(map[string]string{"message": reason.Error()}) // strings always encode
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		code, http.StatusText(code), len(body), body) // the connection ends anyway
}
