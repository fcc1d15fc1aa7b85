//go:build !client

package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// Pull fetches an image, for this platform out of those it is there for, and gives it the
// name ref in the store. auth may be nil. report is called from several goroutines.
func (c *Client) Pull(ctx context.Context, ref name.Reference, auth authn.Authenticator, platform v1.Platform, report func(Progress)) (*image.Image, error) {
	return c.pullAnywhere(ctx, ref, auth, platform, true, report)
}

// PullUnnamed is Pull, but the image gets no name, and so takes none from another.
func (c *Client) PullUnnamed(ctx context.Context, ref name.Reference, auth authn.Authenticator, platform v1.Platform, report func(Progress)) (*image.Image, error) {
	return c.pullAnywhere(ctx, ref, auth, platform, false, report)
}

// pullAnywhere tries the mirrors, then the registry itself.
func (c *Client) pullAnywhere(ctx context.Context, ref name.Reference, auth authn.Authenticator, platform v1.Platform, named bool, report func(Progress)) (*image.Image, error) {
	var failed error
	for _, mirror := range c.mirrorsOf(ref.Context().RegistryStr()) {
		hasty := c.through(mirror, ref.Context().RegistryStr())
		got, err := hasty.pull(ctx, hasty.via.host, ref, nil, platform, named, report) // the password is not for them
		if err == nil || ctx.Err() != nil {
			return got, err
		}
		failed = errors.Join(failed, err)
	}
	got, err := c.pull(ctx, ref.Context().RegistryStr(), ref, auth, platform, named, report)
	if err != nil {
		return nil, errors.Join(err, failed)
	}
	return got, nil
}

func (c *Client) pull(ctx context.Context, host string, as name.Reference, auth authn.Authenticator, platform v1.Platform, named bool, report func(Progress)) (got *image.Image, err error) {
	from, t, err := c.connectToPull(ctx, host, as, auth)
	if err != nil {
		return nil, err
	}
	names := func(digest v1.Hash) []name.Reference {
		if !named {
			return nil
		}
		return []name.Reference{as.Context().Digest(digest.String()), as}
	}
	if stored, digest := c.unchanged(ctx, from, as, platform, t); stored != nil {
		if got, err := c.refresh(ctx, stored, names(digest)); err == nil { // otherwise the full pull repairs it
			report(Progress{ID: from.Identifier(), Status: "Pulling from " + as.Context().RepositoryStr()})
			report(Progress{Status: "Digest: " + digest.String()})
			return got, nil
		}
	}
	found, err := remote.Get(from, remote.WithContext(ctx), remote.WithTransport(t))
	if err != nil {
		return nil, fmt.Errorf("cannot find the image: %w", err)
	}
	remoteImage, err := choose(found, platform)
	if err != nil {
		return nil, fmt.Errorf("cannot pull %s: %w", image.Familiar(as), err)
	}
	own, err := remoteImage.Digest()
	if err != nil {
		return nil, err
	}
	digests := []v1.Hash{found.Digest}
	if own != found.Digest {
		digests = append(digests, own)
	}
	if err := c.allowed(ctx, from, as, digests, t); err != nil {
		return nil, err
	}
	manifest, config, err := describe(remoteImage, platform)
	if err != nil {
		return nil, fmt.Errorf("cannot pull %s: %w", image.Familiar(as), err)
	}
	report(Progress{ID: from.Identifier(), Status: "Pulling from " + as.Context().RepositoryStr()})

	defer c.Store.Attempt()(&err)
	digest, err := c.store(remoteImage)
	if err != nil {
		return nil, err
	}
	group, groupContext := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(c.Downloads, layersAtOnce))
	client := &http.Client{Transport: t}
	for _, l := range manifest.Layers {
		report(Progress{ID: short(l.Digest), Status: "Pulling fs layer"})
	}
	for i, l := range manifest.Layers {
		f := fetch{client, c.Store, from.Context(), l, config.RootFS.DiffIDs[i], report, cmp.Or(c.Attempts, tries)}
		group.Go(func() error { return f.run(groupContext) })
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("cannot pull %s: %w", image.Familiar(as), err)
	}
	if got, err = c.Store.Add(ctx, digest, "", names(found.Digest)...); err != nil {
		return nil, err
	}
	report(Progress{Status: "Digest: " + found.Digest.String()})
	return got, nil
}

// describe fetches what an image says of itself, and refuses one that is of no use here.
func describe(i v1.Image, platform v1.Platform) (*v1.Manifest, *v1.ConfigFile, error) {
	manifest, err := i.Manifest()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the manifest: %w", err)
	}
	if size := manifest.Config.Size; size < 0 || size > blob.Small {
		return nil, nil, fmt.Errorf("its configuration has %d bytes; the limit is %d", size, blob.Small)
	}
	config, err := i.ConfigFile()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	if !image.Runs(platform, config) {
		return nil, nil, otherPlatform(platform, config.Platform().String())
	}
	return manifest, config, image.Check(manifest, config)
}

// store keeps manifest and configuration, which go-containerregistry has checked.
func (c *Client) store(i v1.Image) (manifest v1.Hash, err error) {
	config, err := i.RawConfigFile()
	if err != nil {
		return v1.Hash{}, fmt.Errorf("cannot fetch the configuration: %w", err)
	}
	raw, err := i.RawManifest()
	if err != nil {
		return v1.Hash{}, err
	}
	if _, err := c.Store.Blobs.Put(config); err != nil {
		return v1.Hash{}, err
	}
	return c.Store.Blobs.Put(raw)
}

// short is how people see a digest.
func short(digest v1.Hash) string { return digest.Hex[:12] }
