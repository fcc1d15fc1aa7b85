//go:build !client

package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// Tag gives an image one more name, which another image may lose.
func (s *Store) Tag(id v1.Hash, as name.Reference) error {
	s.naming.RLock()
	defer s.naming.RUnlock()
	return s.update(func(tx *bbolt.Tx) error {
		if tx.Bucket(imagesBucket).Get([]byte(id.String())) == nil {
			return fmt.Errorf("%w: %s", ErrNotFound, id)
		}
		if err := pin(tx, id.String()); err != nil {
			return err
		}
		return s.setName(tx, Familiar(as), id.String())
	})
}

// Untag takes a familiar name away. The image stays, even without any.
func (s *Store) Untag(familiar string) error {
	return s.update(func(tx *bbolt.Tx) error { return s.setName(tx, familiar, "") })
}

// Remove removes an image and its names. Layers that no other image has are gone when it
// returns, unless somebody is adding an image: then they go when that has ended. Those in use
// stay: see Collect.
func (s *Store) Remove(id v1.Hash) error {
	done := s.Keep()
	err := s.update(func(tx *bbolt.Tx) error {
		for _, name := range s.index.names[id.String()] {
			if err := s.setName(tx, name, ""); err != nil {
				return err
			}
		}
		tx.OnCommit(func() { s.index.remove(id.String()) })
		return tx.Bucket(imagesBucket).Delete([]byte(id.String()))
	})
	s.mu.Lock()
	s.dirty = true
	s.removed = append(s.removed, id.String())
	if err != nil {
		s.census = nil // the image may still be listed
	}
	s.mu.Unlock()
	return errors.Join(err, done())
}

// Untidy tells that there are blobs which no image needs. They are gone when nobody is adding
// any.
func (s *Store) Untidy() {
	s.mu.Lock()
	s.dirty, s.census = true, nil
	s.mu.Unlock()
}

// Collect removes the parts of images that never became whole. Now and later it spares the files of
// those whose IDs used returns, even if the list of images has lost them.
func (s *Store) Collect(used func() []string) {
	s.mu.Lock()
	s.used = used
	s.mu.Unlock()
	_ = s.sweep() // the next writer hears of it
}

// sweep removes blobs and layers that belong to no image, if something was removed and
// nobody is adding any.
func (s *Store) sweep() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writers > 0 || !s.dirty {
		return nil
	}
	known := s.census
	s.census = nil // until this sweep has succeeded
	removed := s.removed
	s.removed = nil
	var unneeded parts
	var err error
	isFull := known == nil || known.additions != s.index.additions.Load()
	if isFull {
		known, unneeded, err = s.takeCensus()
	} else {
		unneeded = known.remove(removed)
	}
	if errors.Is(err, ErrUnreadable) { // it may need any layer, which is no reason to fail a pull
		return nil
	}
	if err != nil {
		return err
	}
	spared, err := s.partsInUse(known)
	if err != nil {
		return err
	}
	failed := s.deleteParts(unneeded, spared)
	if isFull {
		failed = append(failed, s.Blobs.Tidy())
	}
	s.leftover = errors.Join(failed...)
	s.dirty = s.leftover != nil
	if !s.dirty {
		s.census = known
	}
	return nil
}

// partsInUse returns what containers need of images that are no longer listed.
func (s *Store) partsInUse(known *census) (parts, error) {
	used := newParts()
	if s.used == nil {
		return used, nil
	}
	for _, id := range s.used() {
		_, isListed := known.images[id]
		if id == "" || isListed || used.blobs[id] { // a container may have no image
			continue
		}
		if err := s.markFiles(id, used.blobs, used.layers); err != nil && !errors.Is(err, os.ErrNotExist) {
			return used, fmt.Errorf("cannot determine which layers are in use: %w", err)
		}
	}
	return used, nil
}

func (s *Store) deleteParts(unneeded, spared parts) (failed []error) {
	for digest := range unneeded.blobs {
		if !spared.blobs[digest] {
			algorithm, hex, _ := strings.Cut(digest, ":")
			failed = append(failed, s.Blobs.Delete(v1.Hash{Algorithm: algorithm, Hex: hex}))
		}
	}
	s.staged.Clear()
	for name := range unneeded.layers {
		if !spared.layers[name] {
			failed = append(failed, s.removeLayer(name))
		}
	}
	return failed
}

// Leftover returns why files that no image needs are still there, or nil. The store tries again
// whenever an image is added or removed, and neither fails because of them.
func (s *Store) Leftover() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leftover
}

// removeLayer renames the folder before it empties it: half a layer is never in place.
func (s *Store) removeLayer(name string) error {
	if strings.HasPrefix(name, newLayer) {
		return os.RemoveAll(filepath.Join(s.layers, name))
	}
	gone := filepath.Join(s.layers, newLayer+name)
	if err := os.Rename(filepath.Join(s.layers, name), gone); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.RemoveAll(gone)
}

// mark notes what an image consists of.
func (s *Store) mark(id string, value []byte, blobs, layers map[string]bool) error {
	var r record
	if err := json.Unmarshal(value, &r); err != nil {
		return err
	}
	var m v1.Manifest
	if err := blob.Decode(s.Blobs, r.Manifest, &m); err != nil {
		return err
	}
	blobs[r.Manifest.String()] = true
	for _, l := range m.Layers {
		blobs[l.Digest.String()] = true
	}
	return s.markFiles(id, blobs, layers)
}

// markFiles notes what a container needs of an image.
func (s *Store) markFiles(id string, blobs, layers map[string]bool) error {
	blobs[id] = true
	parsed, err := s.Config(id)
	if err != nil {
		return err
	}
	for _, diff := range parsed.RootFS.DiffIDs {
		layers[filepath.Base(s.Layer(diff))] = true
	}
	return nil
}
