// Package inspect is the part of noded that shows a node's logs and containers to operators, for
// nodectl logs and nodectl ps, that carries out nodectl restart, reboot, exec and run, and that
// tells nodectl group what a Compose project would run into, and whether it runs.
// It runs on each node, where package agent serves it on layout.InspectPort.
//
// Except for sessions and transfers, every route responds with one JSON object a line. An object with the field
// "error" is the last, and says why the response ended early.
package inspect

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/net/netutil"

	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	maxConnections = 64 + maxRelays
	maxRequests    = 16 // each may run a journalctl
	// recheck is how often the certificate of a running request is verified again.
	recheck = time.Second
	// maxStall is how long a client may keep its slot without reading.
	maxStall = time.Minute
)

// A Server serves one node.
type Server struct {
	Root        local.Root
	Certificate func() (*tls.Certificate, error) // the node's
	Trust       func() registry.Trust
	Log         *logrus.Entry
	Meter       *workload.Meter
	Repair      func(ctx context.Context, group string) (project.Verdict, error)
	Reapply     func(ctx context.Context, group string) error // asks for a turn that repairs drift
	Visit       func(ctx context.Context, group string) []project.FreshVisit
	Relay       relay.Server

	stall time.Duration // zero is maxStall
}

// Serve runs until ctx ends.
func (s Server) Serve(ctx context.Context, listener net.Listener) error {
	requests, sessions := make(chan struct{}, maxRequests), make(chan struct{}, maxSessions)
	defer func() { // until the sessions have ended their commands
		for range maxSessions {
			sessions <- struct{}{}
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stall := cmp.Or(s.stall, maxStall)
	mux := http.NewServeMux()
	s.handleUpgrades(mux, stall)
	mux.Handle("GET /v1/logs", stream(stall, s.logs))
	mux.Handle("GET /v1/containers", stream(stall, s.containers))
	s.handleApplications(mux, stall)
	s.handleConfigs(mux, stall)
	mux.Handle("POST /v1/restart", stream(stall, s.restart))
	mux.Handle("POST /v1/restart/plan", stream(stall, s.planRestart))
	mux.HandleFunc("POST "+groupsPath+"{name}/"+project.TransferVerb, s.transfer)
	mux.HandleFunc("POST "+groupsPath+"{name}/"+project.BackUpVerb, s.transfer)
	mux.Handle("POST /v1/reboot", stream(stall, s.reboot))
	mux.Handle("GET /v1/gate", stream(stall, s.baseline))
	mux.Handle("POST /v1/gate", s.compare(stall))
	mux.Handle("POST "+groupsPath+"{name}/foresee", ofGroup(stall, s.foresee))
	mux.Handle("POST "+groupsPath+"{name}/repair", ofGroup(stall, s.repair))
	s.handleSessions(mux)
	server := &http.Server{
		Handler: s.withRelay(s.forOperators(requests, sessions, mux)), ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10, ErrorLog: log.New(io.Discard, "", 0),
		BaseContext: func(net.Listener) context.Context { return ctx }, IdleTimeout: 3 * local.KeptIdle,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // Serve returns the result
	return server.Serve(tls.NewListener(bulk.Listener(netutil.LimitListener(listener, maxConnections)), &tls.Config{
		// forOperators verifies the certificate, and can tell the client why it refuses.
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.Certificate() },
	}))
}

// forOperators refuses everybody else, except as roleFor says, and ends a request whose certificate is revoked or expires.
func (s Server) forOperators(requests, sessions chan struct{}, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role := s.roleFor(r, r.TLS.PeerCertificates)
		if r.URL.Path == relay.Path && len(r.TLS.PeerCertificates) > 0 {
			role = relay.Role(r.TLS.PeerCertificates[0])
		}
		verify := func() error { return caller.Verify(r.TLS.PeerCertificates, role, s.Trust(), time.Now()) }
		if err := verify(); err != nil {
			w.Header().Set("Connection", "close") // a stranger must not keep one of the few connections
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		slots := requests
		if isSession(r) {
			slots = sessions
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			http.Error(w, fmt.Sprintf("the node is serving its limit of %d requests", cap(slots)), http.StatusServiceUnavailable)
			return
		}
		level := logrus.DebugLevel
		if r.Method == http.MethodPost && !isSession(r) { // which logs more
			level = logrus.InfoLevel
		}
		s.Log.WithFields(logrus.Fields{"user": r.TLS.PeerCertificates[0].Subject.CommonName, "request": r.URL.RequestURI()}).Log(level, "serving an operator")

		ctx, cancel := context.WithCancelCause(r.Context())
		defer cancel(nil)
		go func() {
			for ctx.Err() == nil {
				select {
				case <-ctx.Done():
				case <-time.After(recheck):
					if err := verify(); err != nil {
						cancel(err)
					}
				}
			}
		}()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// A statusError is a failure that has an HTTP status of its own.
type statusError struct {
	status int
	error
}

func invalid(format string, args ...any) error {
	return statusError{http.StatusBadRequest, fmt.Errorf(format, args...)}
}

// A response sends objects as they come.
type response[T any] struct {
	w       http.ResponseWriter
	stall   time.Duration
	started bool
}

// limitWrites gives the client r.stall to take what is written next.
func (r *response[T]) limitWrites() error {
	return http.NewResponseController(r.w).SetWriteDeadline(time.Now().Add(r.stall))
}

// start tells the client that its request is valid, before there is anything to send.
func (r *response[T]) start() error {
	r.started = true
	return http.NewResponseController(r.w).Flush()
}

func (r *response[T]) send(value T) error { return r.sendAll([]T{value}) }

// sendAll sends values together, which costs far less than one at a time.
func (r *response[T]) sendAll(values []T) error {
	if len(values) == 0 {
		return nil
	}
	r.started = true
	encoder := json.NewEncoder(r.w)
	for _, value := range values {
		if err := r.limitWrites(); err != nil {
			return err
		}
		if err := encoder.Encode(value); err != nil {
			return err
		}
	}
	if err := r.start(); err != nil {
		return err
	}
	// A follower may have nothing to send for long, and a deadline that has passed cannot be extended.
	return http.NewResponseController(r.w).SetWriteDeadline(time.Time{})
}

// stream reports the error of produce by the status or, if that has been sent, as the last object.
func stream[T any](stall time.Duration, produce func(context.Context, url.Values, *response[T]) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		out := &response[T]{w: w, stall: stall}
		err := produce(r.Context(), r.URL.Query(), out)
		_ = out.limitWrites() // for the end of the response; it fails if the client is gone
		if r.Context().Err() != nil {
			err = context.Cause(r.Context())
		}
		if errors.Is(err, context.Canceled) {
			err = errors.New("noded is stopping")
		}
		known, hasStatus := errors.AsType[statusError](err)
		switch {
		case err == nil:
		case out.started:
			_ = json.NewEncoder(w).Encode(map[string]string{"error": err.Error()}) // the client may be gone
		case hasStatus:
			http.Error(w, err.Error(), known.status)
		default:
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	})
}
