package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/moby/moby/api/types/registry"
)

// Host returns the registry that a client has a password for under an address. They call the usual
// one by an old one with a path, or by none.
func Host(address string) string {
	host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://"), "/")
	if host == "" || host == "docker.io" || host == "registry-1.docker.io" {
		return name.DefaultRegistry
	}
	return host
}

// Login says whether a registry lets somebody in. An empty host is the usual registry.
func (c *Client) Login(ctx context.Context, host string, auth authn.Authenticator) error {
	host = Host(host)
	ref, err := name.NewTag(host + "/x")
	if err != nil {
		return fmt.Errorf("cannot log in to %q: %w", host, err)
	}
	on, err := c.on(host, ref)
	if err != nil {
		return err
	}
	t, err := c.authenticate(ctx, on.Context().Registry, auth)
	if err != nil {
		return err
	}
	response, err := get(ctx, t, on.Context().Scheme()+"://"+apiHost(host)+"/v2/")
	if err != nil {
		return fmt.Errorf("cannot log in to %s: %w", host, err)
	}
	defer response.Body.Close()
	return transport.CheckError(response, http.StatusOK)
}

func get(ctx context.Context, t http.RoundTripper, address string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	return (&http.Client{Transport: t}).Do(request)
}

// Inspect returns what a registry or its mirror has under a name, and for which platforms.
func (c *Client) Inspect(ctx context.Context, ref name.Reference, auth authn.Authenticator) (*v1.Descriptor, []v1.Platform, error) {
	found, err := c.find(ctx, ref, auth)
	if err != nil {
		return nil, nil, err
	}
	if index, err := found.ImageIndex(); err == nil {
		manifest, err := index.IndexManifest()
		if err != nil {
			return nil, nil, err
		}
		var platforms []v1.Platform
		for _, m := range manifest.Manifests {
			if m.Platform != nil {
				platforms = append(platforms, *m.Platform)
			}
		}
		return &found.Descriptor, platforms, nil
	}
	one, err := found.Image()
	if err != nil {
		return nil, nil, err
	}
	config, err := one.ConfigFile()
	if err != nil {
		return nil, nil, err
	}
	if config.Platform() == nil {
		return &found.Descriptor, nil, nil
	}
	return &found.Descriptor, []v1.Platform{*config.Platform()}, nil
}

// Tags returns the tags that a registry has in the repository of a name.
func (c *Client) Tags(ctx context.Context, ref name.Reference, auth authn.Authenticator) ([]string, error) {
	from, t, err := c.connectToPull(ctx, ref.Context().RegistryStr(), ref, auth)
	if err != nil {
		return nil, err
	}
	tags, err := remote.List(from.Context(), remote.WithContext(ctx), remote.WithTransport(t))
	if err != nil {
		return nil, fmt.Errorf("cannot list the tags of %s: %w", ref.Context(), err)
	}
	return tags, nil
}

// Search asks a registry for images, at most limit of them. A term may begin with a host.
// Only registries with Docker's first search interface have it.
func (c *Client) Search(ctx context.Context, term string, limit int, auth authn.Authenticator) ([]registry.SearchResult, error) {
	host := name.DefaultRegistry
	if first, rest, ok := strings.Cut(term, "/"); ok && strings.ContainsAny(first, ".:") {
		host, term = Host(first), rest
	}
	ref, err := name.NewTag(host + "/x")
	if err != nil {
		return nil, err
	}
	on, err := c.on(host, ref)
	if err != nil {
		return nil, err
	}
	at := on.Context().Registry
	if host == name.DefaultRegistry { // the search is not part of the distribution API
		at = ref.Registry
	}
	t, err := c.authenticate(ctx, at, auth, "registry:catalog:search")
	if err != nil {
		return nil, err
	}
	query := url.Values{"q": {term}, "n": {strconv.Itoa(limit)}}
	response, err := get(ctx, t, on.Context().Scheme()+"://"+host+"/v1/search?"+query.Encode())
	if err != nil {
		return nil, fmt.Errorf("cannot search %s: %w", host, err)
	}
	defer response.Body.Close()
	if err := transport.CheckError(response, http.StatusOK); err != nil {
		return nil, fmt.Errorf("cannot search %s: %w", host, err)
	}
	var found registry.SearchResults
	if err := json.NewDecoder(response.Body).Decode(&found); err != nil {
		return nil, fmt.Errorf("cannot decode the search results from %s: %w", host, err)
	}
	return found.Results, nil
}
