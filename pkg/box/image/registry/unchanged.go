//go:build !client

package registry

import (
	"context"
	"net/http"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// unchanged returns the stored image that a name still stands for at the registry, with the
// registry's digest, or nil. It fetches no manifest: Docker Hub counts each GET of one against its
// rate limit, but no HEAD. Whatever goes wrong here, the full pull repeats and reports.
func (c *Client) unchanged(ctx context.Context, from, as name.Reference, platform v1.Platform, t http.RoundTripper) (*image.Image, v1.Hash) {
	if _, err := c.Store.Find(image.Familiar(as)); err != nil {
		return nil, v1.Hash{}
	}
	head, err := remote.Head(from, remote.WithContext(ctx), remote.WithTransport(t))
	if err != nil {
		return nil, v1.Hash{}
	}
	stored, err := c.Store.Find(image.Familiar(as.Context().Digest(head.Digest.String())))
	if err != nil {
		return nil, v1.Hash{}
	}
	digests := []v1.Hash{head.Digest}
	suits := image.Runs(platform, stored.Config)
	if head.MediaType.IsIndex() { // which may have a better image than the stored one
		digests = append(digests, stored.Manifest)
		suits = image.Match(platform).Ideal(stored.Config.Platform())
	}
	if !suits || c.allowed(ctx, from, as, digests, t) != nil {
		return nil, v1.Hash{}
	}
	return stored, head.Digest
}

// refresh gives a stored image its names again, and unpacks the layers that are missing.
func (c *Client) refresh(ctx context.Context, stored *image.Image, names []name.Reference) (got *image.Image, err error) {
	defer c.Store.Attempt()(&err)
	return c.Store.Add(ctx, stored.Manifest, stored.Parent, names...)
}
