package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
)

// find returns the manifest or index that a pull would begin with.
func (c *Client) find(ctx context.Context, ref name.Reference, auth authn.Authenticator) (*remote.Descriptor, error) {
	registry := ref.Context().RegistryStr()
	for _, mirror := range c.mirrorsOf(registry) {
		hasty := c.through(mirror, registry)
		found, err := hasty.findOn(ctx, hasty.via.host, ref, nil) // the password is not for them
		if err == nil {
			return found, nil
		}
	}
	return c.findOn(ctx, registry, ref, auth)
}

func (c *Client) findOn(ctx context.Context, host string, ref name.Reference, auth authn.Authenticator) (*remote.Descriptor, error) {
	from, t, err := c.connectToPull(ctx, host, ref, auth)
	if err != nil {
		return nil, err
	}
	found, err := remote.Get(from, remote.WithContext(ctx), remote.WithTransport(t))
	if err != nil {
		return nil, fmt.Errorf("cannot find the image: %w", err)
	}
	return found, nil
}

// Head returns what a registry itself has under a name. Docker Hub does not count that request as a pull.
func (c *Client) Head(ctx context.Context, ref name.Reference, auth authn.Authenticator) (*v1.Descriptor, error) {
	from, t, err := c.connectToPull(ctx, ref.Context().RegistryStr(), ref, auth)
	if err != nil {
		return nil, err
	}
	found, err := remote.Head(from, remote.WithContext(ctx), remote.WithTransport(t))
	if _, isUnreachable := errors.AsType[*url.Error](err); err == nil || isUnreachable || ctx.Err() != nil {
		return found, err
	}
	whole, err := remote.Get(from, remote.WithContext(ctx), remote.WithTransport(t)) // which has the reason, or the missing headers
	if err != nil {
		return nil, fmt.Errorf("cannot find the image: %w", err)
	}
	return &whole.Descriptor, nil
}

// Manifest returns the text of a manifest or an index.
func (c *Client) Manifest(ctx context.Context, ref name.Reference, auth authn.Authenticator) ([]byte, error) {
	found, err := c.find(ctx, ref, auth)
	if err != nil {
		return nil, err
	}
	return found.Manifest, nil
}

// EntryFor returns the entry of an index that a pull for a platform takes, if it has one.
func EntryFor(index *v1.IndexManifest, platform v1.Platform) (*v1.Descriptor, bool) {
	entry, err := best(index.Manifests, platform)
	return entry, err == nil
}

// Config returns that of an image, without pulling its layers. Of several platforms it reads x86-64, or else arm64.
func (c *Client) Config(ctx context.Context, ref name.Reference, auth authn.Authenticator) (*v1.Config, error) {
	found, err := c.find(ctx, ref, auth)
	if err != nil {
		return nil, err
	}
	one, err := choose(found, v1.Platform{OS: "linux", Architecture: "amd64"})
	if err != nil {
		one, err = choose(found, v1.Platform{OS: "linux", Architecture: "arm64"})
	}
	if err != nil {
		return nil, err
	}
	config, err := one.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("cannot read the image's config: %w", err)
	}
	return &config.Config, nil
}

// connectToPull returns the name that ref has on a host, and a transport that may pull it.
func (c *Client) connectToPull(ctx context.Context, host string, ref name.Reference, auth authn.Authenticator) (name.Reference, http.RoundTripper, error) {
	from, err := c.on(host, ref)
	if err != nil {
		return nil, nil, err
	}
	t, err := c.authenticate(ctx, from.Context().Registry, auth, from.Context().Scope(transport.PullScope))
	return from, t, err
}
