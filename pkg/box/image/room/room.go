// Package room keeps a stranger's image from filling the disk, which the node's store and logs are
// on, too. Whatever stores or unpacks a part of an image asks it first.
package room

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"sync/atomic"

	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// Free returns how many bytes images may still take in a folder: all but a twentieth of its disk, or
// 1 GiB if that is less, and none of the space that a node reserves.
func Free(dir string) (int64, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if disk.Blocks == 0 { // as ramfs, it does not count
		return math.MaxInt64, nil
	}
	if disk.Ffree < disk.Files/100 {
		return 0, nil
	}
	free := max(0, int64(disk.Bavail)*disk.Bsize-min(int64(disk.Blocks)*disk.Bsize/20, 1<<30))
	return min(free, quota.Unreserved(dir)), nil
}

// Check fails with unix.ENOSPC when size bytes are more than Free.
func Check(dir string, size int64) error {
	free, err := Free(dir)
	if err != nil || size <= free {
		return err
	}
	return fmt.Errorf("%w: %s are needed, and %s free for images; 'docker system prune' frees space",
		unix.ENOSPC, units.BytesSize(float64(size)), units.BytesSize(float64(free)))
}

// ErrBomb says that an archive holds more than Limit.
var ErrBomb = errors.New("the archive holds over 4 GiB and 200 times its own size, which looks like a decompression bomb; if it is legitimate, load it uncompressed and not sparse")

// Limit returns how many bytes an archive of a size may hold. Programs and texts shrink to a third or
// a tenth; zeros to a thousandth with gzip, and to nothing as holes.
func Limit(packed int64) int64 { return max(4<<30, 200*min(packed, 1<<50)) }

// Open is archive.Open with a reader that fails with ErrBomb.
func Open(r io.Reader) (io.ReadCloser, error) {
	in := &counter{Reader: r}
	content, _, err := archive.Open(in)
	return &bounded{ReadCloser: content, in: in}, err
}

type counter struct {
	io.Reader
	n atomic.Int64 // zstd reads ahead
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.n.Add(int64(n))
	return n, err
}

type bounded struct {
	io.ReadCloser
	in  *counter
	out int64
}

func (r *bounded) Read(b []byte) (int, error) {
	if r.out > Limit(r.in.n.Load()) {
		return 0, ErrBomb
	}
	n, err := r.ReadCloser.Read(b)
	r.out += int64(n)
	return n, err
}
