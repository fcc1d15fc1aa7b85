//go:build !client

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
)

// A session makes requests to a metadata service until the first error.
type session struct {
	ctx    context.Context
	name   string // of the platform
	do     func(method, path string) ([]byte, error)
	header http.Header
	err    error
}

func (h Host) connect(ctx context.Context, p *platform) *session {
	h.Client.NoRedirects = true
	s := &session{ctx: ctx, name: p.names[0]}
	s.do = func(method, path string) ([]byte, error) {
		if s.name == "azure" {
			h.Client.Temporary = azureTemporary(path)
		}
		return h.Client.Do(ctx, method, config.Request{URL: h.MetadataURL + p.base + path, Header: s.header, Limit: document.MaxSize})
	}
	switch s.name {
	case "gcp":
		s.header = http.Header{"Metadata-Flavor": {"Google"}}
	case "azure":
		s.header = http.Header{"Metadata": {"true"}}
	case "openstack":
		h.MetadataURL, s.err = h.reachableMetadataURL(ctx)
	case "aws":
		s.useTokens()
	}
	return s
}

// reachableMetadataURL returns the first address of the service that accepts a connection. It prefers
// IPv4, and keeps trying while the cards come up.
func (h Host) reachableMetadataURL(ctx context.Context) (string, error) {
	if h.IPv6MetadataURLs == nil {
		return h.MetadataURL, nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.Client.Timeout)
	defer cancel()
	for {
		var failures []string
		for _, address := range append([]string{h.MetadataURL}, h.IPv6MetadataURLs()...) {
			err := probe(ctx, address)
			if err == nil {
				return address, nil
			}
			failures = append(failures, err.Error())
		}
		err := errors.New("cannot reach the metadata service: " + strings.Join(failures, "; "))
		if !clock.Sleep(ctx, 250*time.Millisecond) {
			return "", err
		}
		if h.Client.Retrying != nil {
			h.Client.Retrying(err)
		}
	}
}

// probe connects to the server of an HTTP URL, and sends nothing.
func probe(ctx context.Context, address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: 3 * time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80")))
	if err != nil {
		return err
	}
	return conn.Close()
}

// useTokens speaks EC2's IMDSv2, where 401 asks for a new token.
func (s *session) useTokens() {
	send := s.do
	renew := func() error {
		s.header = http.Header{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": {"900"}}
		token, err := send(http.MethodPut, "api/token")
		s.header = http.Header{"X-Aws-Ec2-Metadata-Token": {string(token)}}
		if errors.Is(err, fetch.ErrNotFound) { // an imitation of EC2 that has only IMDSv1
			return nil
		}
		return err
	}
	s.err = renew()
	s.do = func(method, path string) ([]byte, error) {
		body, err := send(method, path)
		if !errors.Is(err, fetch.ErrUnauthorized) {
			return body, err
		}
		if err := renew(); err != nil {
			return nil, err
		}
		return send(method, path)
	}
}

// await gives a path that every instance has some seconds to appear.
func (s *session) await(path string) {
	for range 10 {
		if s.raw(path) != nil || s.err != nil {
			return
		}
		clock.Sleep(s.ctx, time.Second)
	}
}

// request returns nil for what the service does not have.
func (s *session) request(method, path string) []byte {
	if s.err != nil {
		return nil
	}
	body, err := s.do(method, path)
	if !errors.Is(err, fetch.ErrNotFound) {
		s.err = err
	}
	return body
}

func (s *session) raw(path string) []byte { return s.request(http.MethodGet, path) }

func (s *session) get(path string) string { return strings.TrimSpace(string(s.raw(path))) }

// tree returns a response in JSON or YAML, or nil.
func (s *session) tree(path string) (root *document.Node) {
	text := s.raw(path)
	if s.err == nil {
		name, _, _ := strings.Cut(path, "?")
		root, s.err = parse(s.name+"/"+name, text)
	}
	return root
}

func (h Host) metadata(ctx context.Context, p *platform) (Data, error) {
	s := h.connect(ctx, p)
	data := Data{Name: s.name + "/user-data", instance: byCloud}
	p.read(s, &data)
	data.Hostname, _, _ = strings.Cut(data.Hostname, ".") // the full name may exceed the kernel's limit
	return data, s.err
}

// addCloudLogins adds the cloud's SSH keys and host name to what the installer has stored. The node
// goes on without them, because its network may need that config to come up.
func (h Host) addCloudLogins(ctx context.Context, p *platform, installed *Data) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	cloud, err := h.metadata(ctx, p)
	if err != nil {
		installed.Warnings = append(installed.Warnings, fmt.Sprintf("cannot read the cloud's SSH keys: %v", err))
		return
	}
	installed.Keys = append(installed.Keys, cloud.Keys...)
	installed.Hostname = cmp.Or(installed.Hostname, cloud.Hostname)
	if len(cloud.Config) > 0 {
		installed.Warnings = append(installed.Warnings, "the cloud's user data is not applied, because the installer has stored a config or keys")
	}
}

// attributes are facts about an instance, by name. Each is looked up only when it is needed,
// and is "" if the instance has none.
type attributes map[string]func() string

func (a attributes) get(name string) string {
	if lookup := a[name]; lookup != nil {
		return lookup()
	}
	return ""
}

// paths returns attributes that have a path each. A pair is a name, a space and the path.
func (s *session) paths(dir string, pairs ...string) attributes {
	all := attributes{}
	for _, pair := range pairs {
		name, path, _ := strings.Cut(pair, " ")
		all[name] = func() string { return s.get(dir + path) }
	}
	return all
}

// Attributes returns what the cloud says about this instance, under Afterburn's names without
// their prefix: AWS_IPV4_LOCAL and so on. It returns nil outside a cloud.
func (h Host) Attributes(ctx context.Context) (map[string]string, error) {
	p := h.platform()
	if p == nil {
		return nil, nil
	}
	s := h.connect(ctx, p)
	values := map[string]string{}
	for name, lookup := range p.attributes(s) {
		if value := lookup(); value != "" {
			values[strings.ToUpper(s.name)+"_"+name] = value
		}
	}
	return values, s.err
}

// CloudAddress returns the IPv4 address that the cloud reports, or "" outside a cloud. Where
// the node has no public address, the private one stands in, but never the other way round.
func (h Host) CloudAddress(ctx context.Context, public bool) (string, error) {
	p := h.platform()
	if p == nil {
		return "", nil
	}
	s, text := h.connect(ctx, p), ""
	all := p.attributes(s)
	if public {
		text = all.get(p.public)
	}
	if text == "" {
		text = all.get(p.private)
	}
	if s.err != nil {
		return "", s.err
	}
	if address, err := netip.ParseAddr(text); err != nil || !address.Is4() {
		return "", fmt.Errorf("%s reports no such IPv4 address", s.name)
	}
	return text, nil
}
