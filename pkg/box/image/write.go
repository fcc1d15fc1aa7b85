//go:build !client

package image

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// Compose makes an image of a configuration and of layers that are in Blobs, whose digests
// without compression the configuration lists. The caller holds Write.
func (s *Store) Compose(ctx context.Context, config *v1.ConfigFile, layers []v1.Descriptor, parent string, names ...name.Reference) (*Image, error) {
	raw, err := json.Marshal(config)
	if err != nil {
		return nil, err
	}
	return s.ComposeRaw(ctx, raw, layers, parent, names...)
}

// ComposeRaw is Compose with a configuration whose bytes, and so the image's ID, are given.
func (s *Store) ComposeRaw(ctx context.Context, config []byte, layers []v1.Descriptor, parent string, names ...name.Reference) (*Image, error) {
	id, err := s.Blobs.Put(config)
	if err != nil {
		return nil, fmt.Errorf("cannot store the configuration of an image: %w", err)
	}
	manifest, err := json.Marshal(v1.Manifest{
		SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Layers: layers,
		Config: v1.Descriptor{MediaType: types.OCIConfigJSON, Digest: id, Size: int64(len(config))},
	})
	if err != nil {
		return nil, err
	}
	digest, err := s.Blobs.Put(manifest)
	if err != nil {
		return nil, fmt.Errorf("cannot store the manifest of an image: %w", err)
	}
	return s.Add(ctx, digest, parent, names...)
}

// Layers returns an image's layers as its manifest has them.
func (s *Store) Layers(i *Image) ([]v1.Descriptor, error) {
	var m v1.Manifest
	if err := blob.Decode(s.Blobs, i.Manifest, &m); err != nil {
		return nil, fmt.Errorf("cannot read the manifest of image %s: %w", i.ID, err)
	}
	return m.Layers, nil
}
