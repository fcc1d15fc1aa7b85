package registry

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// dockerHub serves the distribution API of the default registry. Egress allow-lists name this
// host, not the registry's own name.
const dockerHub = "registry-1.docker.io"

// apiHost returns the host that serves a registry's distribution API.
func apiHost(registry string) string {
	if registry == name.DefaultRegistry {
		return dockerHub
	}
	return registry
}

// AddMirrorFor adds a mirror of any registry, given as REGISTRY=URL.
func (c *Client) AddMirrorFor(assignment string) error {
	host, address, _ := strings.Cut(assignment, "=")
	registry, err := name.NewRegistry(host, name.StrictValidation)
	if err != nil {
		return errors.New("use REGISTRY=URL, such as ghcr.io=https://mirror.example")
	}
	if !namesRegistry(host) {
		return errors.New("name one registry as image names do, such as ghcr.io or registry:5000; there are no wildcards")
	}
	host = Host(registry.RegistryStr())
	if host == name.DefaultRegistry {
		return c.AddMirror(address)
	}
	mirror, err := c.parseMirror(address)
	if err != nil {
		return err
	}
	if c.OtherMirrors == nil {
		c.OtherMirrors = map[string][]string{}
	}
	c.OtherMirrors[host] = append(c.OtherMirrors[host], mirror)
	return nil
}

// namesRegistry reports whether an image name that starts with host is pulled from that host. A
// first component without a dot or a port is a namespace of Docker Hub.
func namesRegistry(host string) bool {
	qualified := host == "localhost" || strings.ContainsAny(host, ".:")
	return qualified && !strings.Contains(host, "*")
}

// parseMirror returns HOST[/PATH], and lists the host as insecure if the URL is not HTTPS.
func (c *Client) parseMirror(address string) (string, error) {
	malformed := errors.New("use a URL like https://mirror.example:5000/path, without credentials or a query")
	if !strings.Contains(address, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return "", malformed
	}
	if u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return "", malformed
	}
	if _, err := name.NewRegistry(u.Host, name.StrictValidation); err != nil {
		return "", malformed
	}
	if u.Scheme == "http" {
		c.Insecure = append(c.Insecure, u.Host)
	}
	return u.Host + strings.TrimRight(u.Path, "/"), nil
}

func (c *Client) mirrorsOf(registry string) []string {
	if registry == name.DefaultRegistry {
		return c.Mirrors
	}
	return c.OtherMirrors[registry]
}

// MirrorURLs returns the mirrors of a registry as they are shown to users.
func (c *Client) MirrorURLs(registry string) (urls []string) {
	for _, mirror := range c.mirrorsOf(Host(registry)) {
		scheme := "https://"
		if c.insecure(viaMirror(mirror, registry).host) {
			scheme = "http://"
		}
		urls = append(urls, scheme+mirror+"/")
	}
	return urls
}

// A detour is the way to a registry through a mirror. The zero value is the direct way.
type detour struct {
	host     string
	prefix   string // of the path, before /v2/
	project  string // before the names of repositories, with a final slash
	upstream string // for the parameter ns, by which a mirror of several registries tells them apart
}

// viaMirror returns the detour for a mirror given as HOST[/PATH]. As in dockerd, /v2/ follows the
// path. If the path has /v2/ in it, the rest begins the names of repositories, as in Harbor.
func viaMirror(mirror, registry string) detour {
	host, _, _ := strings.Cut(mirror, "/")
	prefix, project, _ := strings.Cut(strings.TrimPrefix(mirror, host)+"/", "/v2/")
	d := detour{host: host, prefix: strings.TrimSuffix(prefix, "/"), project: project}
	if registry != name.DefaultRegistry {
		d.upstream = registry
	}
	return d
}

// detoured is a transport that takes a detour.
type detoured struct {
	detour
	next http.RoundTripper
}

func (d detoured) RoundTrip(r *http.Request) (*http.Response, error) {
	rest, isAPI := strings.CutPrefix(r.URL.Path, "/v2/")
	isContent := strings.Contains(rest, "/manifests/") || strings.Contains(rest, "/blobs/") || strings.Contains(rest, "/referrers/")
	isPing := rest == ""
	redirected := r.Response != nil // the mirror itself has named this URL
	if r.URL.Host != d.host || !isAPI || redirected {
		return d.next.RoundTrip(r)
	}
	r = r.Clone(r.Context())
	if isPing || isContent { // not a token service below /v2/
		r.URL.Path = d.prefix + r.URL.Path
	}
	if isContent && d.upstream != "" {
		query := r.URL.Query()
		query.Set("ns", d.upstream)
		r.URL.RawQuery = query.Encode()
	}
	return d.next.RoundTrip(r)
}
