// Package bundle carries images in files: archives of `docker save`, which are OCI layouts
// too, and plain file systems.
package bundle

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// manifestFile is what `docker load` reads of an archive.
const manifestFile = "manifest.json"

type saved struct {
	Config   string
	RepoTags []string
	Layers   []string
}

// refName is the annotation of an OCI layout that holds an image's name.
const refName = "io.containerd.image.name"

// Save writes images as one archive, that old and new versions of `docker load` take and
// that is an OCI layout as well. The names are those under which the images will be there
// again.
func Save(w io.Writer, store *image.Store, images []*image.Image) error {
	out := tar.NewWriter(w)
	index := v1.IndexManifest{SchemaVersion: 2, MediaType: types.OCIImageIndex}
	var list []saved
	parts := map[string]v1.Hash{}
	for _, i := range images {
		raw, err := store.Blobs.Read(i.Manifest)
		if err != nil {
			return fmt.Errorf("cannot save the image %s: %w", i.ID, err)
		}
		var m v1.Manifest
		if err := json.Unmarshal(raw, &m); err != nil {
			return fmt.Errorf("cannot save the image %s: %w", i.ID, err)
		}
		entry := saved{Config: blobPath(m.Config.Digest), RepoTags: i.Names}
		parts[blobPath(i.Manifest)], parts[entry.Config] = i.Manifest, m.Config.Digest
		for _, l := range m.Layers {
			entry.Layers = append(entry.Layers, blobPath(l.Digest))
			parts[blobPath(l.Digest)] = l.Digest
		}
		list = append(list, entry)
		described := v1.Descriptor{MediaType: m.MediaType, Digest: i.Manifest, Size: int64(len(raw))}
		index.Manifests = append(index.Manifests, described)
		for n, name := range i.Names {
			if n > 0 {
				index.Manifests = append(index.Manifests, described)
			}
			index.Manifests[len(index.Manifests)-1].Annotations = nameAnnotations(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		if err := add(out, store, name, parts[name]); err != nil {
			return fmt.Errorf("cannot save %s: %w", name, err)
		}
	}
	for _, file := range []struct {
		name    string
		content any
	}{{"index.json", index}, {manifestFile, list}, {"oci-layout", map[string]string{"imageLayoutVersion": "1.0.0"}}} {
		data, err := json.Marshal(file.content)
		if err != nil {
			return err
		}
		if err := out.WriteHeader(&tar.Header{Name: file.name, Mode: 0o644, Size: int64(len(data))}); err != nil {
			return err
		}
		if _, err := out.Write(data); err != nil {
			return err
		}
	}
	return out.Close()
}

// nameAnnotations name an image in full for containerd, and by its tag for tools of OCI layouts.
func nameAnnotations(familiar string) map[string]string {
	tag, err := name.NewTag(familiar)
	if err != nil {
		return map[string]string{refName: familiar}
	}
	return map[string]string{refName: image.Full(tag.Context()) + ":" + tag.TagStr(), "org.opencontainers.image.ref.name": tag.TagStr()}
}

func blobPath(digest v1.Hash) string { return "blobs/" + digest.Algorithm + "/" + digest.Hex }

func add(out *tar.Writer, store *image.Store, name string, digest v1.Hash) error {
	file, err := store.Blobs.Open(digest)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: info.Size()}); err != nil {
		return err
	}
	_, err = io.Copy(out, file)
	return err
}
