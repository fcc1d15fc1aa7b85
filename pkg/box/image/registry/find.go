package registry

import (
	"context"
	"fmt"
	"maps"
	"slices"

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
	from, err := c.on(host, ref)
	if err != nil {
		return nil, err
	}
	t, err := c.connect(ctx, from.Context(), auth, transport.PullScope)
	if err != nil {
		return nil, err
	}
	found, err := remote.Get(from, remote.WithContext(ctx), remote.WithTransport(t))
	if err != nil {
		return nil, fmt.Errorf("cannot find the image: %w", err)
	}
	return found, nil
}

// Volumes returns the sorted paths that an image declares with VOLUME. See Config.
func (c *Client) Volumes(ctx context.Context, ref name.Reference, auth authn.Authenticator) ([]string, error) {
	config, err := c.Config(ctx, ref, auth)
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(config.Volumes)), nil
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
