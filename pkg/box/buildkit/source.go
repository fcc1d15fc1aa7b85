package buildkit

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/containerd/containerd/v2/pkg/labels"
	"github.com/moby/buildkit/cache"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/solver"
	"github.com/moby/buildkit/source"
	"github.com/moby/buildkit/source/containerimage"
	"github.com/moby/buildkit/util/contentutil"
	"github.com/moby/buildkit/util/leaseutil"
	"github.com/moby/buildkit/util/resolver"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// imageSource serves docker-image:// from the engine's store. BuildKit's source only parses the
// references.
type imageSource struct {
	source.Source
	worker *engineWorker
}

func (s imageSource) Resolve(_ context.Context, id source.Identifier, _ *session.Manager, _ solver.Vertex) (source.SourceInstance, error) {
	parsed, ok := id.(*containerimage.ImageIdentifier)
	if !ok {
		return nil, fmt.Errorf("invalid image identifier %v", id)
	}
	return &baseImage{worker: s.worker, id: parsed}, nil
}

// A baseImage is one image in a build's graph.
type baseImage struct {
	worker *engineWorker
	id     *containerimage.ImageIdentifier

	mu     sync.Mutex
	image  *image.Image
	layers []ocispec.Descriptor
}

// load finds the image once, so that the cache key and the files are of the same one.
func (b *baseImage) load(ctx context.Context, job solver.JobContext) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.image != nil {
		return nil
	}
	images, ref := b.worker.images, b.id.Reference.String()
	found, err := images.get(ctx, ref, b.id.Platform, b.id.ResolveMode == resolver.ResolveModeForcePull, groupOf(job))
	if err != nil {
		return err
	}
	if got := pin(b.id, found); b.id.Checksum != "" && got != b.id.Checksum {
		return fmt.Errorf("image digest %s for %s does not match expected checksum %s", got, ref, b.id.Checksum)
	}
	layers, err := images.engine.Images.Layers(found)
	if err != nil {
		return err
	}
	if limit := b.id.LayerLimit; limit != nil {
		if *limit > len(layers) {
			return fmt.Errorf("layer limit %d is greater than the number of layers in the image %d", *limit, len(layers))
		}
		layers = layers[:*limit]
	}
	for n, l := range layers {
		b.layers = append(b.layers, ocispec.Descriptor{
			MediaType: string(l.MediaType), Digest: digest.Digest(l.Digest.String()), Size: l.Size,
			Annotations: map[string]string{labels.LabelUncompressed: found.Config.RootFS.DiffIDs[n].String()},
		})
	}
	b.image = found
	return nil
}

// CacheKey is made of the layers' uncompressed digests, which the store has verified. So it is
// the same on every host, however the layers are compressed.
func (b *baseImage) CacheKey(ctx context.Context, job solver.JobContext, _ int) (key, pinned string, opts solver.CacheOpts, done bool, err error) {
	if err := b.load(ctx, job); err != nil {
		return "", "", nil, false, err
	}
	var diffs []digest.Digest
	for _, l := range b.layers {
		diffs = append(diffs, digest.Digest(l.Annotations[labels.LabelUncompressed]))
	}
	return digest.FromString("layers:" + identity.ChainID(diffs).String()).String(), pin(b.id, b.image).String(), nil, true, nil
}

// Snapshot copies the layers into the build cache, which then does not depend on the image.
func (b *baseImage) Snapshot(ctx context.Context, job solver.JobContext) (top cache.ImmutableRef, err error) {
	if err := b.load(ctx, job); err != nil {
		return nil, err
	}
	ctx, endLease, err := leaseutil.WithLease(ctx, b.worker.LeaseManager(), leaseutil.MakeTemporary)
	if err != nil {
		return nil, err
	}
	defer func() { _ = endLease(context.WithoutCancel(ctx)) }() // otherwise it expires
	for _, l := range b.layers {
		parent := top
		if top, err = b.addLayer(ctx, l, parent); parent != nil {
			err = errors.Join(err, parent.Release(context.WithoutCancel(ctx)))
		}
		if err != nil {
			return nil, err
		}
	}
	if top != nil && b.id.RecordType != "" && top.GetRecordType() == "" {
		if err := top.SetRecordType(b.id.RecordType); err != nil {
			return nil, errors.Join(err, top.Release(context.WithoutCancel(ctx)))
		}
	}
	return top, nil
}

func (b *baseImage) addLayer(ctx context.Context, l ocispec.Descriptor, parent cache.ImmutableRef) (cache.ImmutableRef, error) {
	ref := b.id.Reference.String()
	if err := contentutil.Copy(ctx, b.worker.ContentStore(), b.worker.images, l, ref, nil); err != nil {
		return nil, fmt.Errorf("cannot read layer %s of %s: %w", l.Digest, ref, err)
	}
	return b.worker.CacheMgr.GetByBlob(ctx, l, parent, cache.WithImageRef(ref), cache.WithDescription("layer of "+ref))
}
