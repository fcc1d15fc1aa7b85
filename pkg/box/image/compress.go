//go:build !client

package image

import (
	"context"
	"errors"
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// Compress compresses the layers of an image that are not, as those of containers and builds
// are at first, so that it can travel. Its ID stays, its manifest is another one.
func (s *Store) Compress(ctx context.Context, i *Image) (*Image, error) {
	var m v1.Manifest
	if err := blob.Decode(s.Blobs, i.Manifest, &m); err != nil {
		return nil, err
	}
	done, plain := s.Write(), 0
	for n, l := range m.Layers {
		if l.MediaType != types.OCIUncompressedLayer {
			continue
		}
		plain++
		digest, size, err := s.compress(ctx, l.Digest)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("cannot compress a layer: %w", err), done())
		}
		m.Layers[n] = v1.Descriptor{MediaType: types.OCILayer, Digest: digest, Size: size}
	}
	var err error
	if plain > 0 {
		config, readErr := s.Blobs.Read(i.ID)
		if err = readErr; err == nil {
			i, err = s.ComposeRaw(ctx, config, m.Layers, i.Parent)
		}
		s.Untidy()
	}
	return i, errors.Join(err, done())
}

func (s *Store) compress(ctx context.Context, plain v1.Hash) (v1.Hash, int64, error) {
	file, err := s.Blobs.Open(plain)
	if err != nil {
		return v1.Hash{}, 0, err
	}
	defer file.Close()
	read, write := io.Pipe()
	go func() {
		packed, err := archive.Gzip.NewWriter(write, 0, 0)
		if err == nil {
			_, err = io.Copy(packed, &reader{ctx, file})
			err = errors.Join(err, packed.Close())
		}
		write.CloseWithError(err)
	}()
	digest, size, err := s.Blobs.Add(read)
	read.CloseWithError(err)
	return digest, size, err
}

// Open returns an image as go-containerregistry has them.
func (s *Store) Open(i *Image) (v1.Image, error) { return partial.CompressedToImage(core{s, i}) }

type core struct {
	store *Store
	image *Image
}

func (c core) RawConfigFile() ([]byte, error) { return c.store.Blobs.Read(c.image.ID) }
func (c core) RawManifest() ([]byte, error)   { return c.store.Blobs.Read(c.image.Manifest) }

func (c core) MediaType() (types.MediaType, error) {
	m, err := partial.Manifest(c)
	if err != nil {
		return "", err
	}
	return m.MediaType, nil
}

func (c core) LayerByDigest(digest v1.Hash) (partial.CompressedLayer, error) {
	m, err := partial.Manifest(c)
	if err != nil {
		return nil, err
	}
	if l, found := lists.Find(m.Layers, func(l v1.Descriptor) bool { return l.Digest == digest }); found {
		return part{c.store, l}, nil
	}
	return nil, fmt.Errorf("the image has no layer %s", digest)
}

type part struct {
	store *Store
	v1.Descriptor
}

func (p part) Digest() (v1.Hash, error)            { return p.Descriptor.Digest, nil }
func (p part) Size() (int64, error)                { return p.Descriptor.Size, nil }
func (p part) MediaType() (types.MediaType, error) { return p.Descriptor.MediaType, nil }
func (p part) Compressed() (io.ReadCloser, error)  { return p.store.Blobs.Open(p.Descriptor.Digest) }
