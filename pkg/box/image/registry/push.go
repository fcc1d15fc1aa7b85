//go:build !client

package registry

import (
	"cmp"
	"context"
	"fmt"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image"
)

// Push sends an image to the registry that its name tells. Layers that are there already
// are not sent again.
func (c *Client) Push(ctx context.Context, i *image.Image, as name.Tag, auth authn.Authenticator, report func(Progress)) (v1.Hash, error) {
	pushed, err := c.PushManifest(ctx, i, as, auth, report)
	return pushed.Digest, err
}

// PushManifest is Push that also returns the size of the manifest.
func (c *Client) PushManifest(ctx context.Context, i *image.Image, as name.Tag, auth authn.Authenticator, report func(Progress)) (v1.Descriptor, error) {
	to, err := c.on(as.RegistryStr(), as)
	if err != nil {
		return v1.Descriptor{}, err
	}
	sources := c.mountSources(i, as, to.Context())
	scopes := []string{to.Context().Scope(transport.PushScope)}
	for _, source := range sources {
		scopes = lists.AppendNew(scopes, source.Scope(transport.PullScope))
	}
	t, err := c.authenticate(ctx, to.Context().Registry, auth, scopes...)
	if err != nil {
		return v1.Descriptor{}, err
	}
	if i, err = c.Store.Compress(ctx, i); err != nil {
		return v1.Descriptor{}, err
	}
	content, err := c.Store.Open(i)
	if err != nil {
		return v1.Descriptor{}, err
	}
	size, err := content.Size()
	if err != nil {
		return v1.Descriptor{}, err
	}
	updates := make(chan v1.Update, 16)
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		for u := range updates { // closed by remote.Write
			if u.Error == nil {
				report(Progress{Status: "Pushing", Current: u.Complete, Total: u.Total})
			}
		}
	}()
	err = remote.Write(to, mountable{content, sources}, remote.WithContext(ctx), remote.WithTransport(t), remote.WithProgress(updates), remote.WithJobs(cmp.Or(c.Uploads, 5)))
	<-reported
	if err != nil {
		return v1.Descriptor{}, fmt.Errorf("cannot push %s: %w", image.Familiar(as), err)
	}
	report(Progress{Status: fmt.Sprintf("%s: digest: %s size: %d", as.TagStr(), i.Manifest, size)})
	return v1.Descriptor{Digest: i.Manifest, Size: size}, c.Store.Tag(i.ID, as.Digest(i.Manifest.String()))
}
