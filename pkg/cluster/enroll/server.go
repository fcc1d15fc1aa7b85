// Package enroll is the protocol of the join port: one HTTP request over TLS 1.3, an
// authority.Request in and an authority.Grant out.
//
// The node authenticates with its key, whose certificate is not looked at, so expiry and a
// rotated CA do not lock it out. A new node and the cluster also prove to each other that they
// know the token, with an HMAC bound to the TLS connection; the secret is never sent.
package enroll

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

const (
	path           = "/v1/enroll"
	maxRequest     = 32 << 10
	maxConnections = 32
	// decideTime bounds the work on one request.
	decideTime = 15 * time.Second
)

// binding identifies a TLS connection (RFC 9266).
func binding(state *tls.ConnectionState) ([]byte, error) {
	return state.ExportKeyingMaterial("EXPORTER-Channel-Binding", nil, 32)
}

// A Server answers nodes.
type Server struct {
	Authority authority.Authority
	// Certificate returns a replica's certificate, followed by its chain and its CA.
	Certificate func() (*tls.Certificate, error)
	Log         *logrus.Entry
	// Secrets, if set, serves /v1/secrets. It must verify the client's certificate itself.
	Secrets http.Handler
	// Reach, if set, serves /v1/reach, on the same terms.
	Reach http.Handler
	// Escrow, if set, serves the paths below /v1/escrow/, on the same terms.
	Escrow http.Handler
	// Groups, if set, serves the paths below /v1/groups/, on the same terms.
	Groups http.Handler
}

// Serve runs until ctx ends.
func (s Server) Serve(ctx context.Context, listener net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+path, s.enroll)
	mux.HandleFunc("POST "+remindPath, s.remind)
	if s.Secrets != nil {
		mux.Handle("POST /v1/secrets", s.Secrets)
	}
	if s.Reach != nil {
		mux.Handle("POST /v1/reach", s.Reach)
	}
	if s.Escrow != nil {
		mux.Handle("POST /v1/escrow/", s.Escrow)
	}
	if s.Groups != nil {
		mux.Handle("/v1/groups/", s.Groups)
	}
	server := &http.Server{
		Handler: mux, ReadTimeout: 10 * time.Second, WriteTimeout: 2 * decideTime, MaxHeaderBytes: 4 << 10, ErrorLog: log.New(io.Discard, "", 0),
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	server.SetKeepAlivesEnabled(false)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve returns the result
	return server.Serve(tls.NewListener(netutil.LimitListener(listener, maxConnections), &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.Certificate() },
	}))
}

func (s Server) enroll(w http.ResponseWriter, r *http.Request) {
	var request authority.Request
	key, ok := r.TLS.PeerCertificates[0].PublicKey.(*ecdsa.PublicKey)
	bound, err := binding(r.TLS)
	if err != nil || !ok || json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&request) != nil {
		http.Error(w, "expected JSON from the holder of an ECDSA key", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), decideTime)
	defer cancel()
	grant, err := s.Authority.Enroll(ctx, request, key, bound)
	entry := s.Log.WithField("from", r.RemoteAddr)
	var refusal *authority.Refusal
	timedOut := ctx.Err() != nil || local.NoQuorum(err)
	switch {
	case errors.As(err, &refusal):
		entry.WithError(err).Warn("refused a node")
		w.WriteHeader(http.StatusForbidden)
		_ = json.NewEncoder(w).Encode(refusal) // the node asks again
	case err != nil && timedOut:
		http.Error(w, "the cluster has no quorum", http.StatusServiceUnavailable)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case grant.Probed != nil:
		from, _ := netip.ParseAddrPort(r.RemoteAddr) // it is only for a hint
		grant.Probed.Source = from.Addr().Unmap()
		_ = json.NewEncoder(w).Encode(grant) // the node asks again
	default:
		if request.Token != "" {
			entry.WithFields(logrus.Fields{"node": grant.Node.Name, "token": request.Token, "replica": grant.Node.Replica}).Info("admitted a node")
		}
		if grant.Node.Replica && !request.Replica {
			entry.WithField("node", grant.Node.Name).Info("gave a node a replica and the CA's key")
		}
		_ = json.NewEncoder(w).Encode(grant) // the same
	}
}
