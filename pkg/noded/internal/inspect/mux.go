package inspect

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/caller"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/relay"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file does what all routes share: it reads the request, verifies the role of the row, and limits the callers.

type (
	none  = nodeapi.None
	slots chan struct{}
)

// A handler serves a route whose request is Q.
type handler[Q, R any] func(context.Context, Q, *response[R]) error

// all returns the handler that sends the values of a function together.
func all[Q, R any](get func(context.Context, Q) ([]R, error)) handler[Q, R] {
	return func(ctx context.Context, q Q, out *response[R]) error {
		values, err := get(ctx, q)
		if err != nil {
			return err
		}
		return out.sendAll(values)
	}
}

// one is all for a single value.
func one[Q, R any](get func(context.Context, Q) (R, error)) handler[Q, R] {
	return all(func(ctx context.Context, q Q) ([]R, error) {
		value, err := get(ctx, q)
		return []R{value}, err
	})
}

type mux struct {
	server                     Server
	routes                     http.ServeMux
	requests, sessions, relays slots
}

func (m *mux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Connection", "close") // until the caller is verified: a stranger must not keep one of the few connections
	m.routes.ServeHTTP(w, r)
}

func serve[Q, R any](m *mux, route nodeapi.Route[Q, R], handle handler[Q, R]) {
	m.routes.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
		out := &response[R]{w: w, request: r, stall: m.server.stall}
		parsed, malformed := route.Parse(r)
		out.end(m.admit(w, r, m.server.roleFor(route.Role, parsed.Groups, r.TLS.PeerCertificates), route.Protocol, func(ctx context.Context) error {
			if malformed != nil {
				return invalid("%w", malformed)
			}
			if route.Protocol == "" {
				w.Header().Set("Content-Type", "application/x-ndjson")
			} else if r.Header.Get("Upgrade") != route.Protocol {
				return statusError{http.StatusUpgradeRequired, fmt.Errorf("this needs the protocol %s", route.Protocol)}
			}
			if parsed.Timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, parsed.Timeout)
				defer cancel()
			}
			if err := parsed.ReadBody(r.Body); err != nil {
				return invalid("cannot read the request: %w", err)
			}
			out.deed = m.server.newDeed(route.Event, m.server.authorOf(r), parsed.Groups)
			err := handle(ctx, parsed.Request, out)
			out.deed.end(err)
			return err
		}))
	})
}

// roleFor returns the role that a caller must prove for a route: one that the row admits it with, or else that of an operator.
// It does not verify the certificate.
func (s Server) roleFor(role nodeapi.Role, groups []string, chain []*x509.Certificate) layout.Role {
	if len(chain) == 0 {
		return layout.Operator
	}
	isForeign := func(group string) bool { return !slices.Contains(chain[0].Subject.OrganizationalUnit, group) }
	isOwn := len(groups) > 0 && !slices.ContainsFunc(groups, isForeign)
	switch {
	case role == nodeapi.User:
		return relay.Role(chain[0])
	case role == nodeapi.Upgrader && pki.HasRole(chain[0], layout.Upgrader):
		return layout.Upgrader
	case !isOwn || !pki.HasRole(chain[0], layout.Deployer):
		return layout.Operator
	case role == nodeapi.DeployerWithExec:
		return layout.Exec
	case s.admitsDeployer(role, groups[0]):
		return layout.Deployer
	}
	return layout.Operator
}

// admitsDeployer reports whether this is a node on which a role lets a group's deployer in.
func (s Server) admitsDeployer(role nodeapi.Role, group string) bool {
	_, unassigned := os.Stat(s.Root.Path(project.AssignmentPath(group)))
	switch role {
	case nodeapi.DeployerOnHost:
		return unassigned == nil
	case nodeapi.DeployerOnTrial:
		_, hasFailed := provision.ReadLastOutput(string(s.Root), group)
		return unassigned == nil || hasFailed
	case nodeapi.DeployerOfConfig:
		return provision.HasGroup(string(s.Root), group)
	}
	return role == nodeapi.Deployer
}

// admit runs a request of a caller that has a role, and ends it when the certificate is revoked or expires.
func (m *mux) admit(w http.ResponseWriter, r *http.Request, role layout.Role, protocol string, run func(context.Context) error) error {
	verify := func() error { return caller.Verify(r.TLS.PeerCertificates, role, m.server.Trust(), time.Now()) }
	if err := verify(); err != nil {
		return statusError{http.StatusForbidden, err}
	}
	w.Header().Del("Connection")
	free, level := m.requests, logrus.DebugLevel
	switch {
	case protocol == console.Protocol: // a session logs more itself
		free = m.sessions
	case protocol == relay.Protocol:
		free = m.relays
	case r.Method == http.MethodPost:
		level = logrus.InfoLevel
	}
	select {
	case free <- struct{}{}:
		defer func() { <-free }()
	default:
		return statusError{http.StatusServiceUnavailable, fmt.Errorf("the node is serving its limit of %d requests", cap(free))}
	}
	m.server.Log.WithFields(logrus.Fields{"user": r.TLS.PeerCertificates[0].Subject.CommonName, "request": r.URL.RequestURI()}).Log(level, "serving an operator")

	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	go func() {
		for clock.Sleep(ctx, recheck) {
			if err := verify(); err != nil {
				cancel(err)
			}
		}
	}()
	err := run(ctx)
	return cmp.Or(context.Cause(ctx), err)
}
