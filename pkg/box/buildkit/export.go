package buildkit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/core/content"
	containerdimages "github.com/containerd/containerd/v2/core/images"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/buildkit/cache"
	cacheconfig "github.com/moby/buildkit/cache/config"
	"github.com/moby/buildkit/exporter"
	"github.com/moby/buildkit/exporter/containerimage/exptypes"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/util/contentutil"
	"github.com/moby/buildkit/util/progress"
	"github.com/moby/moby/api/types/events"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// mobyExporter is what Docker's clients call the engine's image store.
const mobyExporter = "moby"

// A storeExporter has BuildKit's image exporter write an unnamed image into the build cache, and
// then adds that image to the engine's store.
type storeExporter struct {
	writer exporter.Exporter
	worker *engineWorker
}

func (e storeExporter) Resolve(ctx context.Context, id int, attrs map[string]string) (_ exporter.ExporterInstance, err error) {
	export := &storeExport{worker: e.worker, name: attrs["name"]}
	if export.tags, err = parseTags(export.name); err != nil {
		return nil, err
	}
	if value, ok := attrs["push"]; ok {
		if export.push, err = strconv.ParseBool(value); err != nil {
			return nil, fmt.Errorf("invalid push=%s: it is true or false", value)
		}
	}
	if export.push && len(export.tags) == 0 {
		return nil, errors.New("a tag is needed to push an image")
	}
	for _, option := range []string{"push-by-digest", "registry.insecure"} {
		if value, ok := attrs[option]; ok && value != "false" {
			return nil, fmt.Errorf("the image store does not support the output option %s", option)
		}
	}
	passed := map[string]string{"compression": "uncompressed", "oci-mediatypes": "true"} // the store compresses for a push
	maps.Copy(passed, attrs)
	delete(passed, "name")
	delete(passed, "push")
	if export.ExporterInstance, err = e.writer.Resolve(ctx, id, passed); err != nil {
		return nil, err
	}
	return export, nil
}

func parseTags(list string) (tags []name.Tag, err error) {
	for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		ref, err := image.Parse(text)
		if err != nil {
			return nil, fmt.Errorf("invalid tag %q: %w", text, err)
		}
		tag, ok := ref.(name.Tag)
		if !ok {
			return nil, fmt.Errorf("invalid tag %q: it must not contain a digest", text)
		}
		tags = append(tags, tag)
	}
	return tags, nil
}

type storeExport struct {
	exporter.ExporterInstance
	worker *engineWorker
	name   string
	tags   []name.Tag
	push   bool
}

func (e *storeExport) Export(ctx context.Context, src *exporter.Source, info exporter.ExportBuildInfo) (map[string]string, exporter.FinalizeFunc, exporter.DescriptorReference, error) {
	if len(src.Refs) > 1 {
		return nil, nil, nil, errors.New("the image store holds one platform for an image: build each platform separately, or use --output type=oci")
	}
	_, _, written, err := e.ExporterInstance.Export(ctx, src, info)
	if err != nil {
		return nil, nil, nil, err
	}
	g := session.NewGroup(info.SessionID)
	made, err := e.store(ctx, written.Descriptor(), src, g)
	if err != nil {
		return nil, nil, nil, errors.Join(err, written.Release())
	}
	digest := made.ID // as from dockerd, unless a registry knows the image by another
	if e.push {
		if digest, err = e.pushAll(ctx, made, g); err != nil {
			return nil, nil, nil, errors.Join(err, written.Release())
		}
	}
	response := map[string]string{exptypes.ExporterImageDigestKey: digest.String(), exptypes.ExporterImageConfigDigestKey: made.ID.String()}
	if e.name != "" {
		response[exptypes.ExporterImageNameKey] = e.name
	}
	return response, nil, written, nil
}

// store adds the image with a manifest in the build cache to the engine's store, and tags it.
func (e *storeExport) store(ctx context.Context, d ocispec.Descriptor, src *exporter.Source, g session.Group) (_ *image.Image, err error) {
	if !containerdimages.IsManifestType(d.MediaType) {
		return nil, errors.New("the image store keeps no attestations or image indexes: use --output type=oci")
	}
	blobs, err := e.blobs(ctx, src.Ref, g)
	if err != nil {
		return nil, err
	}
	raw, err := content.ReadBlob(ctx, blobs, d)
	if err != nil {
		return nil, err
	}
	var manifest ocispec.Manifest
	if err := json.Unmarshal(raw, &manifest); err != nil {
		return nil, err
	}
	engine := e.worker.images.engine
	defer engine.Images.Attempt()(&err)
	ctx, release := engine.Images.Holding(ctx) // it is dangling until it has its tags
	defer release()
	done := progress.OneOff(ctx, "writing image "+manifest.Config.Digest.String())
	for _, part := range slices.Concat(manifest.Layers, []ocispec.Descriptor{manifest.Config}) {
		if err := copyBlob(ctx, engine.Images, blobs, part); err != nil {
			return nil, done(fmt.Errorf("cannot store %s: %w", part.Digest, err))
		}
		_ = shareBlob(engine.Images, e.worker.Root, part) // otherwise both keep their copy
	}
	hash, err := engine.Images.Blobs.Put(raw)
	if err != nil {
		return nil, done(err)
	}
	made, err := engine.Images.Add(ctx, hash, "")
	if err := done(err); err != nil {
		return nil, err
	}
	for _, tag := range e.tags {
		if err := progress.OneOff(ctx, "naming to "+image.Full(tag.Context())+":"+tag.TagStr())(engine.Images.Tag(made.ID, tag)); err != nil {
			return nil, err
		}
		engine.Events.Tell(events.ImageEventType, events.ActionTag, made.ID.String(), map[string]string{"name": image.Familiar(tag)})
	}
	return made, nil
}

// blobs returns the build cache's content, with the layers of a result that an imported cache
// has not delivered yet. The result is nil for an image without layers.
func (e *storeExport) blobs(ctx context.Context, result cache.ImmutableRef, g session.Group) (content.Provider, error) {
	all := contentutil.NewMultiProvider(e.worker.ContentStore())
	if result == nil {
		return all, nil
	}
	remotes, err := result.GetRemotes(ctx, false, cacheconfig.RefConfig{Compression: e.Config().Compression()}, false, g)
	if err != nil {
		return nil, err
	}
	for _, d := range remotes[0].Descriptors {
		all.Add(d.Digest, remotes[0].Provider)
	}
	return all, nil
}

func copyBlob(ctx context.Context, to *image.Store, from content.Provider, d ocispec.Descriptor) error {
	hash, err := v1.NewHash(d.Digest.String())
	if err != nil {
		return err
	}
	if _, err := to.Blobs.Size(hash); err == nil {
		return nil
	}
	blob, err := from.ReaderAt(ctx, d)
	if err != nil {
		return err
	}
	got, _, err := to.Blobs.Add(content.NewReader(blob))
	if err == nil && got != hash {
		err = fmt.Errorf("the build cache has %s in its place; run builder prune", got)
	}
	return errors.Join(err, blob.Close())
}

// shareBlob replaces the copy of a blob in the build cache at root with a hard link to the store's, which is verified and
// on disk. Neither ever writes into a blob, and each deletes only its own name.
func shareBlob(store *image.Store, root string, d ocispec.Descriptor) error {
	digest := v1.Hash{Algorithm: d.Digest.Algorithm().String(), Hex: d.Digest.Encoded()}
	cached := filepath.Join(root, "content", "blobs", digest.Algorithm, digest.Hex)
	if _, err := os.Stat(cached); err != nil {
		return err
	}
	stored, err := store.Blobs.Open(digest)
	if err != nil {
		return err
	}
	defer func() { _ = stored.Close() }() // only its name is used
	link := filepath.Join(root, "link-"+digest.Hex)
	defer func() { _ = os.Remove(link) }() // rename leaves it if the two are one file already
	if err := os.Link(stored.Name(), link); err != nil {
		return err
	}
	return os.Rename(link, cached)
}

// pushAll pushes an image under each tag, and returns the digest of its manifest.
func (e *storeExport) pushAll(ctx context.Context, made *image.Image, g session.Group) (manifest v1.Hash, _ error) {
	images := e.worker.images
	w, _, ctx := progress.NewFromContext(ctx)
	defer func() { _ = w.Close() }()
	for _, tag := range e.tags {
		who, err := images.credentials(ctx, tag, g)
		if err != nil {
			return manifest, err
		}
		done := progress.OneOff(ctx, "pushing "+image.Familiar(tag))
		if manifest, err = images.registry.Push(ctx, made, tag, who, reporter(w)); done(err) != nil {
			return manifest, err
		}
		images.engine.Events.Tell(events.ImageEventType, events.ActionPush, image.Familiar(tag), map[string]string{"name": image.Repository(tag)})
	}
	return manifest, nil
}
