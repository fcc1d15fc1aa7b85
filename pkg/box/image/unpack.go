//go:build !client

package image

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/readahead"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/image/layer"
	"github.com/corebox-os/corebox/pkg/box/image/room"
)

const (
	newLayer  = ".new-" // begins the name of a folder that is being unpacked
	unpackers = 4
)

// Layer returns the folder of an unpacked layer, by the digest of its archive without
// compression.
func (s *Store) Layer(diff v1.Hash) string { return filepath.Join(s.layers, diff.Hex[:layerName]) }

// layerName is how many digits of the digest a folder's name has: short, for all layers of
// a container must fit into the 4096 bytes that mount(2) takes.
const layerName = 24

func (s *Store) hasLayer(diff v1.Hash) bool {
	_, err := os.Stat(s.Layer(diff))
	return err == nil
}

// Stage unpacks a layer of size bytes while it arrives, where nobody sees it, so that Add does not have
// to. It does not read one that is here. The caller holds Write, and calls Untidy if no Add follows.
func (s *Store) Stage(ctx context.Context, diff v1.Hash, packed io.Reader, size int64) error {
	if s.hasLayer(diff) {
		return nil
	}
	dir, err := s.unpackOne(ctx, diff, packed, size)
	if err != nil {
		return err
	}
	if _, twice := s.staged.LoadOrStore(diff, dir); twice {
		return os.RemoveAll(dir)
	}
	return nil
}

// unpack unpacks the missing layers, several at once. They are in place when all are on the
// disk, so that a power cut leaves no layer with holes.
func (s *Store) unpack(ctx context.Context, layers []v1.Descriptor, diffs []v1.Hash) error {
	dirs := make([]string, len(diffs))
	defer func() {
		for _, dir := range dirs {
			os.RemoveAll(dir)
		}
	}()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(unpackers)
	for i, diff := range diffs {
		if dir, ok := s.staged.LoadAndDelete(diff); ok {
			dirs[i] = dir.(string)
		} else if !s.hasLayer(diff) && slices.Index(diffs, diff) == i {
			group.Go(func() (err error) {
				if dirs[i], err = s.unpackBlob(ctx, layers[i].Digest, diff); err != nil {
					return fmt.Errorf("layer %s: %w", layers[i].Digest, err)
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil || cmp.Or(dirs...) == "" {
		return err
	}
	if err := atomicfile.SyncAll(s.layers); err != nil {
		return err
	}
	for i, dir := range dirs {
		if dir == "" {
			continue
		}
		if err := os.Rename(dir, s.Layer(diffs[i])); err != nil && !errors.Is(err, fs.ErrExist) { // somebody else was quicker
			return err
		}
	}
	return atomicfile.SyncDir(s.layers)
}

func (s *Store) unpackBlob(ctx context.Context, digest, diff v1.Hash) (dir string, err error) {
	packed, err := s.Blobs.Open(digest)
	if err != nil {
		return "", err
	}
	defer packed.Close()
	info, err := packed.Stat()
	if err != nil {
		return "", err
	}
	return s.unpackOne(ctx, diff, packed, info.Size())
}

// unpackOne returns a new folder with the files of a layer, whose digest it has checked.
func (s *Store) unpackOne(ctx context.Context, diff v1.Hash, packed io.Reader, size int64) (dir string, err error) {
	content, err := room.Open(packed)
	if err != nil {
		return "", fmt.Errorf("cannot read the layer: %w", err)
	}
	ahead, err := readahead.NewReadCloserSize(content, 4, 256<<10) // to decompress takes longer than all the rest
	if err != nil {
		return "", errors.Join(err, content.Close())
	}
	defer ahead.Close()
	if dir, err = os.MkdirTemp(s.layers, newLayer); err != nil {
		return "", fmt.Errorf("cannot unpack the layer: %w", err)
	}
	if err := fill(dir, diff, &reader{ctx, ahead}, room.Limit(size)); err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	return dir, nil
}

func fill(dir string, diff v1.Hash, content io.Reader, limit int64) error {
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	sum := sha256.New()
	if err := layer.Unpack(dir, io.TeeReader(content, sum), limit); err != nil {
		return err
	}
	if _, err := io.Copy(sum, content); err != nil { // what stands behind the archive's end
		return fmt.Errorf("cannot read the layer: %w", err)
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != diff.Hex {
		return fmt.Errorf("cannot use the layer: its digest is sha256:%s, but the image declares %s", got, diff)
	}
	return nil
}

// A reader ends with its context.
type reader struct {
	ctx context.Context
	io.Reader
}

func (r *reader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}
