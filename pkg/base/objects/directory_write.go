//go:build !client

package objects

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

func diskSpace(dir string) (free, total uint64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(dir, &stat)
	return stat.Bavail * uint64(stat.Bsize), stat.Blocks * uint64(stat.Bsize), err
}

// Put does not create the root, which may be the mount point of a volume that is not mounted.
func (d *directory) Put(ctx context.Context, name string, r io.Reader, _ int64) error {
	part, err := os.CreateTemp(d.root, partPrefix)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(part.Name()) }() // it is gone if all went well
	defer func() { _ = part.Close() }()           // it has been synced; the lock lasts until the rename
	_ = unix.Flock(int(part.Fd()), unix.LOCK_EX)  // see orphaned
	if err := d.fill(ctx, part, r); err != nil {
		return err
	}
	path := filepath.Join(d.root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.Rename(part.Name(), path); err != nil {
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.root)
}

func (d *directory) Delete(_ context.Context, name string) error {
	path := filepath.Join(d.root, name)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_ = unix.Rmdir(filepath.Dir(path)) // it works for the last object
	return nil
}

// Sweep removes the parts that no writer holds.
func (d *directory) Sweep(context.Context, func(string, time.Time) bool) error {
	entries, err := os.ReadDir(d.root)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		path := filepath.Join(d.root, entry.Name())
		if !strings.HasPrefix(entry.Name(), partPrefix) || !orphaned(path) {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func orphaned(path string) bool {
	part, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = part.Close() }()
	info, err := part.Stat()
	if err != nil {
		return false
	}
	age := time.Since(info.ModTime()).Abs()
	if info.Size() == 0 && age < time.Minute { // its writer may be about to lock it
		return false
	}
	err = unix.Flock(int(part.Fd()), unix.LOCK_SH|unix.LOCK_NB)
	if err != nil && !errors.Is(err, unix.EWOULDBLOCK) { // the file system has no locks
		return age > time.Hour
	}
	return err == nil
}
