// Package registry moves images between a node's store and registries that speak the OCI
// distribution protocol.
package registry

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// A Client pulls into a store and pushes from it.
type Client struct {
	Store    *image.Store
	Mirrors  []string // as HOST[/PATH]; they are asked before the usual registry, in order
	Insecure []string // hosts, or subnets of them, whose certificate does not matter, or that have none
	// Certs is a folder with a folder per host, as /etc/docker/certs.d: *.crt are authorities,
	// and each NAME.cert with its NAME.key is a client certificate. It may be missing.
	Certs string
	// Policy is the file that says whose signatures images need; see package signature. It is
	// read for each of them.
	Policy string

	// Downloads and Uploads are how many layers a pull or a push transfers at once, and Attempts
	// is how often a request is tried. Zero stands for 3, 5 and 5.
	Downloads, Uploads, Attempts int
	// Stall is how long a registry may send nothing before a request fails; zero for 30 seconds.
	Stall time.Duration

	// OtherMirrors are those of other registries than the default one, by its host.
	OtherMirrors map[string][]string

	via detour // set in the copy of a Client that pulls from a mirror
}

// Progress tells a person how far a transfer is.
type Progress struct {
	ID             string // short digest of the layer; "" when it is about the whole
	Status         string // in Docker's words
	Current, Total int64  // bytes; 0 when they do not matter
}

// AddMirror adds a mirror of the default registry as dockerd takes them: a URL, or a host.
func (c *Client) AddMirror(address string) error {
	mirror, err := c.parseMirror(address)
	if err != nil {
		return err
	}
	c.Mirrors = append(c.Mirrors, mirror)
	return nil
}

func (c *Client) insecure(host string) bool {
	return slices.ContainsFunc(c.Insecure, func(entry string) bool {
		subnet, err := netip.ParsePrefix(entry)
		return apiHost(entry) == apiHost(host) || err == nil && subnet.Contains(address(host))
	})
}

// local says whether a host is this machine.
func local(host string) bool {
	return address(host).IsLoopback() || strings.HasSuffix("."+(&url.URL{Host: host}).Hostname(), ".localhost")
}

// address is that of a host, with or without a port; the zero value for a name.
func address(host string) netip.Addr {
	parsed, _ := netip.ParseAddr((&url.URL{Host: host}).Hostname())
	return parsed
}

// authenticate returns a transport that has logged in at a registry.
func (c *Client) authenticate(ctx context.Context, registry name.Registry, auth authn.Authenticator, scopes ...string) (http.RoundTripper, error) {
	host := registry.RegistryStr()
	base := remote.DefaultTransport.(*http.Transport).Clone()
	config, err := c.tls(host)
	if err != nil {
		return nil, err
	}
	base.TLSClientConfig = config
	base.Proxy = func(r *http.Request) (*url.URL, error) {
		// go-containerregistry would try all private addresses without TLS, and send the password there.
		if r.URL.Scheme == "http" && r.URL.Host == host && !c.insecure(host) && !local(host) {
			return nil, fmt.Errorf("put its CA certificate in %s; without TLS it needs --insecure-registry %s", filepath.Join(c.Certs, host, "ca.crt"), host)
		}
		return http.ProxyFromEnvironment(r)
	}
	if auth == nil {
		auth = authn.Anonymous
	}
	patient := &patient{next: transport.NewRetry(detoured{c.via, base}), attempts: cmp.Or(c.Attempts, tries), stall: cmp.Or(c.Stall, defaultStall)}
	t, err := (&intranet{next: patient, registry: registry, trusted: c.insecure(host)}).login(ctx, auth, scopes)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the registry %s: %w", host, err)
	}
	return t, nil
}

// on returns ref as it is called on another host, or on its own one with what Insecure says.
func (c *Client) on(host string, ref name.Reference) (name.Reference, error) {
	var options []name.Option
	if c.insecure(host) {
		options = append(options, name.Insecure)
	}
	registry, err := name.NewRegistry(apiHost(host), options...)
	if err != nil {
		return nil, err
	}
	repository := registry.Repo(c.via.project + ref.Context().RepositoryStr())
	if digest, ok := ref.(name.Digest); ok {
		return repository.Digest(digest.DigestStr()), nil
	}
	return repository.Tag(ref.Identifier()), nil
}
