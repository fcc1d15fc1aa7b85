//go:build !client

package extension

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// StoreDir is the path of a node's Store, from the top of its root.
const StoreDir = "var/lib/corebox/extensions"

// ErrDamaged is for bytes that are not those of the catalog.
var ErrDamaged = errors.New("its image does not have the hash that the release names")

// Copy writes an image to w, and fails afterwards unless it is the extension's.
func (e Extension) Copy(w io.Writer, image io.Reader) error {
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(w, sum), io.LimitReader(image, e.Size+1)); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != e.SHA256 {
		return ErrDamaged
	}
	return nil
}

// Identify returns the extension whose image a file is.
func (c Catalog) Identify(file io.ReaderAt) (Extension, error) {
	for _, e := range c {
		err := e.Copy(io.Discard, io.NewSectionReader(file, 0, e.Size+1))
		if !errors.Is(err, ErrDamaged) {
			return e, err
		}
	}
	return Extension{}, errors.New("it is damaged, or not an extension of the version and platform that this node runs")
}

// A Store is a directory of images. Nothing in it is trusted without Check.
type Store string

// Path is where an extension's image is, or would be.
func (s Store) Path(e Extension) string { return filepath.Join(string(s), e.StoredName()) }

// Check reads the whole image.
func (s Store) Check(e Extension) error {
	f, err := os.OpenFile(s.Path(e), os.O_RDONLY|unix.O_NONBLOCK, 0) // a FIFO must not hold up a boot
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return e.Copy(io.Discard, f)
}

// Add stores an image, whole or not at all, in place of a damaged one. Several processes may call it.
func (s Store) Add(e Extension, image io.Reader) error {
	if err := os.MkdirAll(string(s), 0o755); err != nil {
		return err
	}
	// The name is fixed, so that power cuts leave no more than one such file.
	part, err := os.OpenFile(s.Path(e)+".part", os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = part.Close() }() // after the sync
	if err := unix.Flock(int(part.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	if s.Check(e) == nil { // part may by now be that very file
		return nil
	}
	if err := fill(part, e, image); err != nil {
		return errors.Join(err, part.Truncate(0))
	}
	if err := os.Rename(part.Name(), s.Path(e)); err != nil {
		return err
	}
	return atomicfile.SyncDir(string(s))
}

func fill(f *os.File, e Extension, image io.Reader) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	if err := e.Copy(f, image); err != nil {
		return err
	}
	return f.Sync()
}

// Prune deletes every file but the images of some extensions.
func (s Store) Prune(keep []Extension) error {
	files, err := os.ReadDir(string(s))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, file := range files {
		if !slices.ContainsFunc(keep, func(e Extension) bool { return e.StoredName() == file.Name() }) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(string(s), file.Name())))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot delete unused extensions: %w", err)
	}
	return nil
}
