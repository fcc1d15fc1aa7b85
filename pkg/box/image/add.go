//go:build !client

package image

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/image/blob"
	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

// maxLayers is how many an image may have: Docker's 125, and some to spare. See layerName.
const maxLayers = 128

// Write keeps Sweep away from new content until the returned function is called. Whoever
// puts parts of an image into Blobs calls it before, and Add meanwhile.
func (s *Store) Write() (done func() error) {
	done = s.Keep()
	s.mu.Lock()
	s.census = nil
	s.mu.Unlock()
	return done
}

// Keep is Write for a caller that adds nothing: the files of removed images stay until the returned function is called.
func (s *Store) Keep() (done func() error) {
	s.mu.Lock()
	s.writers++
	s.mu.Unlock()
	return func() error {
		s.mu.Lock()
		s.writers--
		s.mu.Unlock()
		return s.sweep()
	}
}

// Attempt is Write for a transfer that may fail, and then leaves nothing: end gets the caller's error,
// and adds its own.
func (s *Store) Attempt() (end func(*error)) {
	done := s.Write()
	return func(err *error) {
		if *err != nil {
			s.Untidy()
		}
		*err = errors.Join(*err, done())
	}
}

// Check says what keeps a manifest and a configuration from being an image.
func Check(m *v1.Manifest, config *v1.ConfigFile) error {
	diffs := config.RootFS.DiffIDs
	if len(diffs) != len(m.Layers) {
		return fmt.Errorf("its manifest has %d layers, but its config lists %d", len(m.Layers), len(diffs))
	}
	if len(diffs) > maxLayers {
		return fmt.Errorf("it has %d layers, and at most %d can be mounted; merge some of its build steps", len(diffs), maxLayers)
	}
	for i, l := range m.Layers {
		if l.Digest.Algorithm != "sha256" || diffs[i].Algorithm != "sha256" || l.Size < 0 {
			return fmt.Errorf("its layer %d lacks a size or a sha256 digest", i+1)
		}
	}
	return nil
}

// Add makes an image of a manifest whose parts are all in Blobs: it unpacks the layers that
// are not there yet, and gives the image the names, which other images may lose. parent is
// the ID of the image that it was built on, or "".
func (s *Store) Add(ctx context.Context, manifest v1.Hash, parent string, names ...name.Reference) (*Image, error) {
	var m v1.Manifest
	if err := blob.Decode(s.Blobs, manifest, &m); err != nil {
		return nil, fmt.Errorf("cannot read the manifest %s: %w", manifest, err)
	}
	var config v1.ConfigFile
	if err := blob.Decode(s.Blobs, m.Config.Digest, &config); err != nil {
		return nil, fmt.Errorf("cannot read the configuration %s: %w", m.Config.Digest, err)
	}
	if err := Check(&m, &config); err != nil {
		return nil, fmt.Errorf("cannot use the image %s: %w", manifest, err)
	}
	if err := s.unpack(ctx, m.Layers, config.RootFS.DiffIDs); err != nil {
		return nil, err
	}
	size, err := s.sizeOf(config.RootFS.DiffIDs)
	if err != nil {
		return nil, err
	}
	r := record{Manifest: manifest, Size: size, Added: time.Now(), Parent: parent}
	id := m.Config.Digest.String()
	s.naming.RLock()
	defer s.naming.RUnlock()
	err = s.update(func(tx *bbolt.Tx) error {
		before, _ := storedRecord(tx, id)
		r.Pinned = before.Pinned || !isCaching(ctx)
		if err := recorddb.Put(tx.Bucket(imagesBucket), id, r); err != nil {
			return err
		}
		tx.OnCommit(func() { s.index.add(id, parent) })
		for _, n := range names {
			if err := s.setName(tx, Familiar(n), id); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot store the image %s: %w", id, err)
	}
	return s.hold(ctx, id)
}

func (s *Store) sizeOf(diffs []v1.Hash) (size int64, err error) {
	for _, diff := range diffs {
		more, err := s.LayerSize(diff)
		if err != nil {
			return 0, err
		}
		size += more
	}
	return size, nil
}

// LayerSize returns the bytes in an unpacked layer's files. Hard links count once.
func (s *Store) LayerSize(diff v1.Hash) (size int64, err error) {
	seen := map[uint64]bool{}
	err = filepath.WalkDir(s.Layer(diff), func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink > 1 {
			if seen[stat.Ino] {
				return nil
			}
			seen[stat.Ino] = true
		}
		size += info.Size()
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("cannot measure a layer: %w", err)
	}
	return size, nil
}
