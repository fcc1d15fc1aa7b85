package bundle

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// A loader has put the files of an archive into the store and knows which name had what.
type loader struct {
	store  *image.Store
	files  map[string]v1.Descriptor
	links  map[string]string
	system system
	// only is the platform that was asked for. Without one, the host's is preferred.
	only *v1.Platform
	// admit refuses a name. It may be nil.
	admit func(name.Reference) error
}

// LoadFor adds the images of an archive, compressed or not, that `docker save` or a tool for
// OCI layouts wrote, and returns them with the names that it gives them. An image for LXC or Incus is taken as well, as the one
// file that it is or, packed into an archive, as two.
// It takes only the images of one platform, unless that is nil. It asks admit, unless that is nil, BEFORE it gives an image a name.
func LoadFor(ctx context.Context, store *image.Store, r io.Reader, only *v1.Platform, admit func(name.Reference) error) (images []*image.Image, err error) {
	defer store.Attempt()(&err)
	l := &loader{store, map[string]v1.Descriptor{}, map[string]string{}, system{store: store, templates: map[string]string{}, named: map[string]string{}}, only, admit}
	err = l.read(r)
	if err == nil && !l.has(manifestFile) && !l.has("index.json") && l.system.root == nil {
		store.Untidy() // no image consists of these files
		err = l.system.split(l.files)
	}
	if err = l.system.end(err); err != nil {
		return nil, fmt.Errorf("cannot read the archive: %w", err)
	}
	if l.system.root != nil {
		made, err := l.system.make(ctx)
		if err != nil {
			return nil, err
		}
		return []*image.Image{made}, nil
	}
	if l.has(manifestFile) {
		images, err = l.docker(ctx)
		if err == nil && len(images) == 0 && only != nil {
			err = fmt.Errorf("cannot load the archive: it has no image for %s", only)
		}
		return images, err
	}
	if l.has("index.json") {
		if images, err = l.layout(ctx); err == nil && len(images) == 0 {
			err = fmt.Errorf("cannot load the archive: it has no image for %s; save one with --platform", l.platform())
		}
		return images, err
	}
	return nil, errors.New("cannot load the archive: it has neither manifest.json nor index.json, nor is it an image for LXC; a plain file system is for import")
}

func (l *loader) read(r io.Reader) error {
	content, err := room.Open(r)
	if err != nil {
		return err
	}
	defer content.Close()
	for members := tar.NewReader(content); ; {
		h, err := members.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if taken, err := l.system.takes(h, members); taken || err != nil {
			if err != nil {
				return err
			}
			continue
		}
		file := path.Clean(h.Name)
		switch h.Typeflag {
		case tar.TypeReg:
			if archive.Sparse(h) && h.Size > room.Limit(0) {
				return fmt.Errorf("%s: %w", file, room.ErrBomb)
			}
			digest, size, err := l.store.Blobs.Add(members)
			if err != nil {
				return err
			}
			l.files[file] = v1.Descriptor{Digest: digest, Size: size}
		case tar.TypeSymlink: // `docker save` made them where images share a layer
			l.links[file] = path.Join(path.Dir(file), h.Linkname)
		case tar.TypeLink:
			l.links[file] = path.Clean(h.Linkname)
		}
	}
}

func (l *loader) has(file string) bool { _, ok := l.files[file]; return ok }

func (l *loader) find(file string) (v1.Descriptor, error) {
	file = path.Clean(file)
	if target, ok := l.links[file]; ok {
		file = target
	}
	found, ok := l.files[file]
	if !ok {
		return found, fmt.Errorf("the archive names %s but does not contain it", file)
	}
	return found, nil
}

// findLayer lets an archive leave out a layer that the store has, as dockerd does.
func (l *loader) findLayer(file string) (v1.Descriptor, error) {
	found, absent := l.find(file)
	digest, err := v1.NewHash("sha256:" + strings.TrimPrefix(file, "blobs/sha256/"))
	if absent == nil || err != nil {
		return found, absent
	}
	size, err := l.store.Blobs.Size(digest)
	if err != nil {
		return found, absent
	}
	return v1.Descriptor{Digest: digest, Size: size}, nil
}

func (l *loader) json(file string, into any) error {
	found, err := l.find(file)
	if err != nil {
		return err
	}
	data, err := l.store.Blobs.Read(found.Digest)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fmt.Errorf("cannot read %s: %w", file, err)
	}
	return nil
}

// docker reads what `docker save` wrote.
func (l *loader) docker(ctx context.Context) (images []*image.Image, err error) {
	var list []saved
	if err := l.json(manifestFile, &list); err != nil {
		return nil, err
	}
	list, err = l.savedForPlatform(list)
	if err != nil {
		return nil, err
	}
	candidates, err := l.savedCandidates(list)
	if err != nil {
		return nil, err
	}
	next := 0
	for _, entry := range list {
		var tags []string // of those that several platforms share, the host's gets them
		for _, c := range candidates[next : next+len(entry.RepoTags)] {
			if !c.beaten(candidates, l.platform()) {
				tags = append(tags, c.name)
			}
		}
		next += len(entry.RepoTags)
		if len(tags) == 0 && len(entry.RepoTags) > 0 {
			continue
		}
		config, err := l.find(entry.Config)
		if err != nil {
			return images, err
		}
		raw, err := l.store.Blobs.Read(config.Digest)
		if err != nil {
			return images, err
		}
		names, err := l.parse(tags)
		if err != nil {
			return images, err
		}
		var layers []v1.Descriptor
		for _, file := range entry.Layers {
			found, err := l.findLayer(file)
			if err != nil {
				return images, err
			}
			if found.MediaType, err = l.layerType(found.Digest); err != nil {
				return images, err
			}
			layers = append(layers, found)
		}
		loaded, err := l.store.ComposeRaw(ctx, raw, layers, "", names...)
		if err != nil {
			return images, err
		}
		images = append(images, as(loaded, names))
	}
	return images, nil
}

func (l *loader) layerType(digest v1.Hash) (types.MediaType, error) {
	file, err := l.store.Blobs.Open(digest)
	if err != nil {
		return "", err
	}
	defer file.Close()
	head := make([]byte, 6)
	if _, err := io.ReadFull(file, head); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return "", err
	}
	switch archive.Detect(head) {
	case archive.Gzip:
		return types.OCILayer, nil
	case archive.Zstd:
		return types.OCILayerZStd, nil
	}
	return types.OCIUncompressedLayer, nil
}

// layout loads the images of an OCI layout that suit the host best.
func (l *loader) layout(ctx context.Context) (images []*image.Image, err error) {
	candidates, err := l.index("index.json", "", map[candidate]bool{})
	if err != nil {
		return nil, err
	}
	for _, c := range candidates {
		if c.beaten(candidates, l.platform()) {
			continue
		}
		var tags []string
		if c.name != "" {
			tags = []string{c.name}
		}
		names, err := l.parse(tags)
		if err != nil {
			return images, err
		}
		loaded, err := l.store.Add(ctx, c.manifest, "", names...)
		if err != nil {
			return images, err
		}
		images = append(images, as(loaded, names))
	}
	return images, nil
}

// index returns the images that the host can run in an index, which may hold others. They
// inherit the name that the top one gives them. Each index is read once for a name: a hostile one
// holds another a thousand times, and that one a third.
func (l *loader) index(file, inherited string, seen map[candidate]bool) (all []candidate, err error) {
	var index v1.IndexManifest
	if err := l.json(file, &index); err != nil {
		return nil, err
	}
	host := image.Match(l.platform())
	for _, d := range index.Manifests {
		part := blobPath(d.Digest)
		if l.has(part) && l.files[part].Digest != d.Digest { // so none can hold itself
			return nil, fmt.Errorf("cannot load %s: %w", part, blob.ErrDigest)
		}
		c := candidate{name: cmp.Or(inherited, nameOf(d)), manifest: d.Digest}
		if d.MediaType.IsIndex() && !seen[c] {
			seen[c] = true
			if len(seen) > maxCandidates {
				return nil, errTooMany
			}
			below, err := l.index(part, c.name, seen)
			if err != nil {
				return nil, err
			}
			all = append(all, below...)
		}
		if d.MediaType.IsImage() && host.Accepts(d.Platform) && l.has(part) {
			c.platform = d.Platform
			all = append(all, c)
		}
		if len(all) > maxCandidates {
			return nil, errTooMany
		}
	}
	return all, nil
}

func nameOf(d v1.Descriptor) string {
	if short := d.Annotations["org.opencontainers.image.ref.name"]; strings.Contains(short, ":") {
		return cmp.Or(d.Annotations[refName], short)
	}
	return d.Annotations[refName]
}

// as returns an image without the names that it had before.
func as(i *image.Image, names []name.Reference) *image.Image {
	i.Names = lists.Map(names, image.Familiar)
	return i
}

func (l *loader) parse(tags []string) (names []name.Reference, err error) {
	for _, tag := range tags {
		n, err := image.Parse(tag)
		if err == nil && l.admit != nil {
			err = l.admit(n)
		}
		if err != nil {
			return nil, err
		}
		names = append(names, n)
	}
	return names, nil
}
