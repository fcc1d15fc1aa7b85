package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync/atomic"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// go-containerregistry refuses every private address that a registry refers to, so that a
// public one cannot make requests inside the client's network. A registry that is inside that
// network has its token service and blob store there too, and intranet allows that case.

var errRedirect = errors.New("cannot follow the registry's redirect")

const maxRedirects = 10

// intranet is the transport to one registry.
type intranet struct {
	next     http.RoundTripper
	registry name.Registry
	trusted  bool // the operator lists it as insecure

	wantsLogin atomic.Bool // a request has been refused with 401
}

// restricted reports whether an address needs mayRefer.
func restricted(a netip.Addr) bool {
	return a.IsValid() && (!a.IsGlobalUnicast() || a.IsPrivate())
}

// mayRefer reports whether a registry with the given addresses may send its client to a
// restricted one. None may name those of cloud metadata services: link-local, and fd00:ec2::/32.
func mayRefer(registry []netip.Addr, trusted bool, to netip.Addr) bool {
	switch to = to.Unmap().WithZone(""); {
	case to.IsLoopback():
		return slices.ContainsFunc(registry, netip.Addr.IsLoopback)
	case to.IsPrivate() && !netip.MustParsePrefix("fd00:ec2::/32").Contains(to):
		return trusted || slices.ContainsFunc(registry, restricted)
	}
	return false
}

func (n *intranet) allows(ctx context.Context, to *url.URL) bool {
	// Behind a proxy the name may not resolve; the registry then counts as public.
	own, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", (&url.URL{Host: n.registry.RegistryStr()}).Hostname())
	return mayRefer(own, n.trusted, address(to.Host))
}

// RoundTrip follows the redirects of a download that lead to another restricted address, and
// leaves the others to the HTTP client.
func (n *intranet) RoundTrip(r *http.Request) (*http.Response, error) {
	for hops := 0; ; hops++ {
		response, err := n.next.RoundTrip(r)
		if err == nil && response.StatusCode == http.StatusUnauthorized {
			n.wantsLogin.Store(true)
		}
		if err != nil || response.StatusCode/100 != 3 || r.Method != http.MethodGet && r.Method != http.MethodHead {
			return response, err
		}
		to, err := response.Location()
		if err != nil || hops == 0 && (!restricted(address(to.Host)) || to.Hostname() == r.URL.Hostname()) {
			return response, nil
		}
		_ = response.Body.Close()
		if hops == maxRedirects {
			return nil, fmt.Errorf("%w: there are more than %d", errRedirect, maxRedirects)
		}
		if restricted(address(to.Host)) && !n.allows(r.Context(), to) {
			return nil, fmt.Errorf("%w to %s: only a private registry may refer to a private address, and none to a link-local one", errRedirect, to.Host)
		}
		r = r.Clone(r.Context())
		r.URL, r.Host = to, ""
		r.Header.Del("Authorization")
	}
}

// login returns an authenticated transport.
func (n *intranet) login(ctx context.Context, auth authn.Authenticator, scopes []string) (http.RoundTripper, error) {
	t, refused := transport.NewWithContext(ctx, n.registry, auth, n, scopes)
	if refused == nil || !n.wantsLogin.Load() {
		return t, refused
	}
	challenge, err := transport.Ping(ctx, n.registry, n)
	if err != nil {
		return nil, fmt.Errorf("%w; before that: %w", err, refused)
	}
	// FromToken sends no request. If it accepts the realm, the login has failed for another reason.
	if _, err := transport.FromToken(n.registry, auth, n, challenge, &transport.Token{}); err == nil {
		return nil, refused
	}
	realm, err := url.Parse(challenge.Parameters["realm"])
	if err != nil || !n.allows(ctx, realm) {
		return nil, refused
	}
	service, err := name.NewRegistry(realm.Host)
	if err != nil {
		return nil, refused
	}
	tokens := &tokenSource{service: service, auth: auth, transport: n, scopes: scopes, challenge: challenge}
	first, err := tokens.AuthorizationContext(ctx)
	if err != nil {
		return nil, err
	}
	// tokens renews the token, so the transport needs no realm but the registry itself.
	scheme := schemeOf{next: n, host: n.registry.RegistryStr(), plain: challenge.Insecure}
	own := &transport.Challenge{Scheme: "bearer", Insecure: challenge.Insecure, Parameters: map[string]string{"realm": "https://" + scheme.host}}
	return transport.FromToken(n.registry, tokens, scheme, own, &transport.Token{Token: first.RegistryToken})
}

// A tokenSource is an authenticator that fetches a token from a service that was allowed.
type tokenSource struct {
	service   name.Registry
	auth      authn.Authenticator
	transport http.RoundTripper
	scopes    []string
	challenge *transport.Challenge
}

func (s *tokenSource) Authorization() (*authn.AuthConfig, error) {
	return s.AuthorizationContext(context.Background())
}

func (s *tokenSource) AuthorizationContext(ctx context.Context) (*authn.AuthConfig, error) {
	if given, err := authn.Authorization(ctx, s.auth); err != nil || given.RegistryToken != "" {
		return given, err
	}
	token, err := transport.Exchange(ctx, s.service, s.auth, s.transport, s.scopes, s.challenge)
	if err != nil {
		return nil, err
	}
	return &authn.AuthConfig{RegistryToken: cmp.Or(token.AccessToken, token.Token)}, nil
}

// schemeOf gives requests to a registry the scheme on which it has answered.
type schemeOf struct {
	next  http.RoundTripper
	host  string
	plain bool
}

func (s schemeOf) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == s.host {
		r = r.Clone(r.Context())
		if r.URL.Scheme = "https"; s.plain {
			r.URL.Scheme = "http"
		}
	}
	return s.next.RoundTrip(r)
}
