package containerfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// Export makes a directory of the node with the selected directories, files and links of the container's own layer, at
// their paths and with their owners and modes. Where it can, it makes hard links, which need neither time nor space.
// The container must not run. After a failure it may be repeated.
func (f FS) Export(ctx context.Context, dir string, selects func(name string, isDir bool) bool) error {
	return exporter{FS: f, from: "/", mayLink: true}.run(ctx, dir, selects)
}

// Copy is Export for the content of the directory from, without hard links. It overwrites the files that dir has under the same
// names, and gives dir the owner and the mode of from.
func (f FS) Copy(ctx context.Context, from, dir string, selects func(name string, isDir bool) bool) error {
	info := f.Stat(from)
	if info == nil || !info.IsDir() {
		return &fs.PathError{Op: "copy", Path: from, Err: fs.ErrNotExist}
	}
	if err := (exporter{FS: f, from: from}).run(ctx, dir, selects); err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := os.Lchown(dir, int(owner.Uid), int(owner.Gid)); err != nil {
		return err
	}
	return os.Chmod(dir, info.Mode())
}

// An exporter writes what an FS has below one directory.
type exporter struct {
	FS
	from    string
	mayLink bool
}

func (f exporter) run(ctx context.Context, dir string, selects func(name string, isDir bool) bool) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	for queue := []string{f.from}; len(queue) > 0 && err == nil; queue = queue[1:] {
		f.readDir(ctx, queue[0], func(name string, info fs.FileInfo) {
			if err != nil || f.IsMountPoint(name) || !selects(name, info.IsDir()) {
				return
			}
			if info.IsDir() {
				queue = append(queue, name)
			}
			err = f.exportOne(root, name, info)
		})
	}
	return errors.Join(err, ctx.Err())
}

func (f exporter) exportOne(root *os.Root, name string, info fs.FileInfo) (err error) {
	to, _ := spec.Below(f.from, name)
	isLink := info.Mode().Type() == fs.ModeSymlink
	switch {
	case info.IsDir():
		err = root.MkdirAll(to, 0o700)
	case isLink:
		_ = root.Remove(to) // of an earlier attempt; Symlink reports what stays
		err = root.Symlink(f.readLink(name), to)
	case info.Mode().IsRegular() && !f.isCopyOfImage(name, info):
		_ = root.Remove(to) // likewise
		err = f.exportFile(root, name, to, info)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if err := root.Lchown(to, int(owner.Uid), int(owner.Gid)); err != nil || isLink {
		return err
	}
	return root.Chmod(to, info.Mode())
}

func (f exporter) exportFile(root *os.Root, name, to string, info fs.FileInfo) error {
	from, err := f.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read
	dir, err := root.Open(path.Dir(to))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it is only a directory
	source := fmt.Sprint("/proc/self/fd/", from.Fd())
	if f.mayLink && unix.Linkat(unix.AT_FDCWD, source, int(dir.Fd()), path.Base(name), unix.AT_SYMLINK_FOLLOW) == nil {
		return nil
	}
	copied, err := root.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, from)
	if err := errors.Join(err, copied.Close()); err != nil {
		return err
	}
	return root.Chtimes(to, info.ModTime(), info.ModTime())
}
