//go:build !client

// Package image keeps the images of containers: their parts by digest, their layers as
// folders that overlayfs takes, and the names that people gave them. Its images come from
// registries, archives (packages registry and bundle below it) and from containers; the
// engine asks it for layers.
//
// An image has the digest of its configuration as its ID, as Docker has it.
package image

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/box/image/blob"
	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
)

var (
	// ErrNotFound says that there is no such image.
	ErrNotFound = errors.New("no such image")
	// ErrAmbiguous says that an ID was cut so short that it fits several images.
	ErrAmbiguous = errors.New("the short ID matches several images; use a longer one")
)

var (
	imagesBucket = []byte("images") // ID -> record
	namesBucket  = []byte("names")  // familiar name, with tag or digest -> ID
)

// An Image is one image for one kind of machine.
type Image struct {
	ID       v1.Hash
	Manifest v1.Hash
	Names    []string // familiar, with tags
	Digests  []string // familiar, with the digest that a registry knows it by
	Size     int64    // of the unpacked layers, in bytes
	Added    time.Time
	Parent   string         // ID of the image that it was built on, "" when it came from elsewhere
	Config   *v1.ConfigFile // what to run, and the layers

	pinned bool
}

// record is what the database has of an image; the rest is in its configuration.
type record struct {
	Manifest v1.Hash
	Size     int64
	Added    time.Time
	Parent   string `json:",omitempty"`
	Pinned   bool   `json:",omitempty"`
}

// Open opens or makes the store in dir. Only one process can have it open.
func Open(dir string) (*Store, error) {
	blobs, err := blob.Open(filepath.Join(dir, "blobs"))
	if err != nil {
		return nil, err
	}
	s := &Store{Blobs: blobs, layers: filepath.Join(dir, "layers")}
	if err := os.MkdirAll(s.layers, 0o700); err != nil { // there are strangers' setuid programs
		return nil, fmt.Errorf("cannot create the image store: %w", err)
	}
	s.db, err = recorddb.Open(filepath.Join(dir, "images.db"), format)
	if err != nil {
		return nil, fmt.Errorf("cannot open the image database: %w", err)
	}
	s.leftover = s.tidy() // not before: another process may have the store open
	err = s.db.Update(func(tx *bbolt.Tx) error {
		s.dirty = tx.Bucket(imagesBucket) != nil // with a list that is new, nothing is known to be unneeded
		_, err := tx.CreateBucketIfNotExists(imagesBucket)
		if err == nil {
			_, err = tx.CreateBucketIfNotExists(namesBucket)
		}
		if err != nil {
			return err
		}
		return s.index.load(tx)
	})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// tidy removes what was cut short by the end of the last process that had the store open.
func (s *Store) tidy() error {
	unfinished, err := filepath.Glob(filepath.Join(s.layers, newLayer+"*"))
	if err != nil {
		return err
	}
	for _, path := range unfinished {
		if err := os.RemoveAll(path); err != nil {
			return fmt.Errorf("cannot remove a half unpacked layer: %w", err)
		}
	}
	return s.Blobs.Tidy()
}

// Close closes the database.
func (s *Store) Close() error { return s.db.Close() }

// image reads what the store knows of an ID.
func (s *Store) image(tx *bbolt.Tx, id v1.Hash) (*Image, error) {
	image, err := s.decode(tx, id)
	if errors.Is(err, ErrUnreadable) {
		s.index.suspect(id.String())
	}
	if err != nil {
		return nil, err
	}
	s.index.describe(image)
	return image, nil
}

func (s *Store) decode(tx *bbolt.Tx, id v1.Hash) (*Image, error) {
	data := tx.Bucket(imagesBucket).Get([]byte(id.String()))
	if data == nil {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, id)
	}
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("%w %s: cannot decode its record: %v", ErrUnreadable, id, err)
	}
	if r.Manifest == (v1.Hash{}) {
		return nil, fmt.Errorf("%w %s: its record names no manifest", ErrUnreadable, id)
	}
	image := &Image{ID: id, Manifest: r.Manifest, Size: r.Size, Added: r.Added, Parent: r.Parent, pinned: r.Pinned}
	var err error
	if image.Config, err = s.Config(id.String()); err != nil {
		return nil, fmt.Errorf("%w %s: %w", ErrUnreadable, id, err)
	}
	return image, nil
}

// Config returns the configuration of the image with an ID, also of one that is no longer listed but
// in use.
func (s *Store) Config(id string) (*v1.ConfigFile, error) {
	digest, err := v1.NewHash(id)
	if err != nil {
		return nil, err
	}
	config, err := s.Blobs.Open(digest)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration of image %s: %w", id, err)
	}
	defer config.Close()
	return v1.ParseConfigFile(config)
}
