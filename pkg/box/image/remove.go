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
	done := s.Write()
	err := s.update(func(tx *bbolt.Tx) error {
		for _, name := range s.index.names[id.String()] {
			if err := s.setName(tx, name, ""); err != nil {
				return err
			}
		}
		tx.OnCommit(func() { s.index.remove(id.String()) })
		return tx.Bucket(imagesBucket).Delete([]byte(id.String()))
	})
	s.Untidy()
	return errors.Join(err, done())
}

// Untidy tells that there are blobs which no image needs. They are gone when nobody is adding
// any.
func (s *Store) Untidy() {
	s.mu.Lock()
	s.dirty = true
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
	blobs, layers := map[string]bool{}, map[string]bool{}
	err := s.db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(imagesBucket).ForEach(func(id, value []byte) error {
			if s.mark(string(id), value, blobs, layers) != nil {
				s.index.suspect(string(id))
				return ErrUnreadable
			}
			return nil
		})
	})
	if errors.Is(err, ErrUnreadable) { // it may need any layer, which is no reason to fail a pull
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot determine which layers are needed: %w", err)
	}
	if s.used != nil {
		for _, id := range s.used() {
			if id == "" || blobs[id] { // a container may have no image
				continue
			}
			if err := s.markFiles(id, blobs, layers); err != nil && !errors.Is(err, os.ErrNotExist) {
				return fmt.Errorf("cannot determine which layers are in use: %w", err)
			}
		}
	}
	all, err := s.Blobs.All()
	if err != nil {
		return err
	}
	var failed []error
	for _, digest := range all {
		if !blobs[digest.String()] {
			failed = append(failed, s.Blobs.Delete(digest))
		}
	}
	entries, err := os.ReadDir(s.layers)
	if err != nil {
		return err
	}
	s.staged.Clear()
	for _, entry := range entries {
		if !layers[entry.Name()] {
			failed = append(failed, s.removeLayer(entry.Name()))
		}
	}
	s.leftover = errors.Join(append(failed, s.Blobs.Tidy())...)
	s.dirty = s.leftover != nil
	return nil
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
	if err := os.Rename(filepath.Join(s.layers, name), gone); err != nil {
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
	content, err := s.Blobs.Read(r.Manifest)
	if err != nil {
		return err
	}
	var m v1.Manifest
	if err := json.Unmarshal(content, &m); err != nil {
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
