//go:build !client

// Package blob keeps content under its own digest: layers, configurations and manifests of
// images. What is in a Store is whole and right, for it gets its name only after its bytes
// were counted and hashed. A transfer that broke off goes on where it stopped.
package blob

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// ErrDigest says that content is not what its digest promised.
var ErrDigest = errors.New("the content does not match its digest")

// Open returns the store in dir, which it makes when it is missing.
func Open(dir string) (Store, error) {
	for _, part := range []string{"sha256", "partial"} {
		if err := os.MkdirAll(filepath.Join(dir, part), 0o700); err != nil {
			return Store{}, fmt.Errorf("cannot create the image store: %w", err)
		}
	}
	return Store{dir}, nil
}

// abandoned is after how long nobody goes on with a transfer that was cut short.
const abandoned = 24 * time.Hour

// Tidy removes what transfers have left that were cut short, but for those that may go on. Nothing
// may be under way.
func (s Store) Tidy() error {
	var failed []error
	for _, pattern := range []string{"sha256/.*", "partial/*"} {
		files, err := filepath.Glob(filepath.Join(s.dir, pattern))
		failed = append(failed, err)
		for _, file := range files {
			info, err := os.Stat(file)
			if err != nil {
				failed = append(failed, err)
			} else if len(info.Name()) != 2*sha256.Size || info.Size() == 0 || time.Since(info.ModTime()) > abandoned {
				failed = append(failed, os.Remove(file))
			}
		}
	}
	return errors.Join(failed...)
}

func (s Store) path(digest v1.Hash) string { return filepath.Join(s.dir, "sha256", digest.Hex) }

// Free returns how many bytes still fit on the disk.
func (s Store) Free() (int64, error) { return room.Free(s.dir) }

// Open opens content for reading. It fails with os.ErrNotExist when it is not there.
func (s Store) Open(digest v1.Hash) (*os.File, error) { return os.Open(s.path(digest)) }

// Small is how many bytes a manifest or a configuration may have.
const Small = 32 << 20

// Read returns content whole that is at most Small.
func (s Store) Read(digest v1.Hash) ([]byte, error) {
	if size, err := s.Size(digest); err == nil && size > Small {
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", digest, size, Small)
	}
	return os.ReadFile(s.path(digest))
}

// Decode reads a small blob as JSON.
func Decode[T any](s Store, digest v1.Hash, into *T) error {
	content, err := s.Read(digest)
	if err != nil {
		return err
	}
	return json.Unmarshal(content, into)
}

// Size returns the number of bytes, or os.ErrNotExist.
func (s Store) Size(digest v1.Hash) (int64, error) {
	info, err := os.Stat(s.path(digest))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Delete removes content. Whoever has it open can read on.
func (s Store) Delete(digest v1.Hash) error {
	if err := os.Remove(s.path(digest)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// All returns the digests of everything that is there.
func (s Store) All() ([]v1.Hash, error) {
	entries, err := os.ReadDir(filepath.Join(s.dir, "sha256"))
	if err != nil {
		return nil, err
	}
	return lists.Map(entries, func(entry os.DirEntry) v1.Hash { return v1.Hash{Algorithm: "sha256", Hex: entry.Name()} }), nil
}

// Put stores small content and returns its digest.
func (s Store) Put(content []byte) (v1.Hash, error) {
	digest, _, err := v1.SHA256(bytes.NewReader(content))
	if err != nil {
		return v1.Hash{}, err
	}
	if _, err := s.Size(digest); err == nil {
		return digest, nil
	}
	return digest, atomicfile.Write(s.path(digest), content, 0o600)
}

// Add stores content whose digest is not known beforehand.
func (s Store) Add(r io.Reader) (digest v1.Hash, size int64, err error) {
	file, err := os.CreateTemp(filepath.Join(s.dir, "partial"), "new-")
	if err != nil {
		return v1.Hash{}, 0, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	digest, size, err = v1.SHA256(io.TeeReader(r, sparing{file}))
	if err != nil {
		return v1.Hash{}, 0, err
	}
	return digest, size, s.keep(file, digest)
}

// sparing writes to a file while there is room.
type sparing struct{ file *os.File }

func (s sparing) Write(b []byte) (int, error) {
	if err := room.Check(s.file.Name(), int64(len(b))); err != nil {
		return 0, err
	}
	return s.file.Write(b)
}

// keep gives a whole file its name.
func (s Store) keep(file *os.File, digest v1.Hash) error {
	if err := file.Sync(); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), s.path(digest)); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Join(s.dir, "sha256"))
}
