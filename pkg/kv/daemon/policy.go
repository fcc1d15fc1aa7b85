package daemon

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/tlsfile"
)

// A guard enforces --access-policy-file. It gives every request its client's rights, and closes
// connections whose certificate has been revoked, has expired or has lost its CA.
type guard struct {
	path   string
	log    *logrus.Entry
	text   []byte
	policy atomic.Pointer[policy.Policy]
	conns  sync.Map // *begun -> *guarded
}

type guarded struct {
	chain  []*x509.Certificate
	keeper *tlsfile.Keeper
	roots  *x509.CertPool // against which chain was last verified
}

// newGuard returns nil without a policy.
func newGuard(path string, log *logrus.Entry) (*guard, error) {
	if path == "" {
		return nil, nil
	}
	g := &guard{path: path, log: log}
	return g, g.load()
}

func (g *guard) load() error {
	text, err := os.ReadFile(g.path)
	if err == nil && g.text != nil && bytes.Equal(text, g.text) {
		return nil
	}
	var p *policy.Policy
	if err == nil {
		p, err = policy.Parse(text)
	}
	if err != nil {
		return fmt.Errorf("cannot read the access policy %s: %w", g.path, err)
	}
	for _, prefix := range p.RepeatedPrefixes() {
		g.log.WithField("file", g.path).WithField("prefix", prefix).Warn("the access policy has several rules for a prefix, and only the first decides; merge them")
	}
	g.text = text
	g.policy.Store(p)
	return nil
}

func (g *guard) run(ctx context.Context) {
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-cadence.Next(time.Second):
		}
		err := g.load()
		if err != nil && !failing {
			g.log.WithError(err).Warn("keeping the previous access policy")
		}
		failing = err != nil
		for conn, value := range g.conns.Range {
			if err := g.check(value.(*guarded)); err != nil {
				g.log.WithError(err).WithField("subject", value.(*guarded).chain[0].Subject.String()).Info("closing a connection")
				_ = conn.(*begun).Close() // its server sees the error
			}
		}
	}
}

var errRevoked = errors.New("the certificate was revoked")

func (g *guard) check(c *guarded) error {
	leaf, roots := c.chain[0], c.keeper.Authorities()
	if g.policy.Load().Revokes(leaf) {
		return errRevoked
	}
	if roots == c.roots && time.Now().Before(leaf.NotAfter) {
		return nil
	}
	c.roots = roots
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, cert := range c.chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	_, err := leaf.Verify(options)
	return err
}

// admit takes a connection after its handshake. A revoked client is let in, so that each of its
// requests is refused with the reason.
func (g *guard) admit(d *door, conn *begun, state tls.ConnectionState) error {
	if g == nil || len(state.VerifiedChains) == 0 {
		return nil
	}
	if g.policy.Load().Revokes(state.PeerCertificates[0]) {
		if d.name == "client" {
			return nil
		}
		return errRevoked
	}
	conn.closed = func() { g.conns.Delete(conn) }
	g.conns.Store(conn, &guarded{chain: state.PeerCertificates, keeper: d.keeper})
	return nil
}

func (g *guard) rights(ctx context.Context, state *tls.ConnectionState) (context.Context, error) {
	var cert *x509.Certificate
	if state != nil && len(state.VerifiedChains) > 0 {
		cert = state.VerifiedChains[0][0]
	}
	current := func() (*policy.Rights, error) { return g.policy.Load().Rights(cert) }
	_, err := current()
	return policy.Following(ctx, current), err
}

func (g *guard) callRights(ctx context.Context) (context.Context, error) {
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			return g.rights(ctx, &info.State)
		}
	}
	return g.rights(ctx, nil)
}

// intercept puts the guard inside two gRPC interceptors.
func (g *guard) intercept(unary grpc.UnaryServerInterceptor, stream grpc.StreamServerInterceptor) (grpc.UnaryServerInterceptor, grpc.StreamServerInterceptor) {
	if g == nil {
		return unary, stream
	}
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			ctx, err := g.callRights(ctx)
			if err != nil {
				handle = func(context.Context, any) (any, error) { return nil, err }
			}
			return unary(ctx, request, info, handle)
		}, func(service any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			ctx, err := g.callRights(s.Context())
			if err != nil {
				handle = func(any, grpc.ServerStream) error { return err }
			}
			return stream(service, guardedStream{s, ctx}, info, handle)
		}
}

type guardedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s guardedStream) Context() context.Context { return s.ctx }

func (g *guard) handler(next http.Handler) http.Handler {
	if g == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A browser presents its certificate on behalf of any page.
		if site := r.Header.Get("Sec-Fetch-Site"); r.TLS != nil && (r.Header.Get("Origin") != "" || site != "" && site != "none") {
			http.Error(w, "permission denied: a web page may not use a client certificate", http.StatusForbidden)
			return
		}
		ctx, err := g.rights(r.Context(), r.TLS)
		if err != nil {
			http.Error(w, status.Convert(err).Message(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}
