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
)

// Export makes a directory of the node with the selected directories, files and links of the container's own layer, at
// their paths and with their owners and modes. Where it can, it makes hard links, which need neither time nor space.
// The container must not run. After a failure it may be repeated.
func (f FS) Export(ctx context.Context, dir string, selects func(name string, isDir bool) bool) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	for queue := []string{"/"}; len(queue) > 0 && err == nil; queue = queue[1:] {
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

func (f FS) exportOne(root *os.Root, name string, info fs.FileInfo) (err error) {
	to, isLink := name[1:], info.Mode().Type() == fs.ModeSymlink
	switch {
	case info.IsDir():
		err = root.MkdirAll(to, 0o700)
	case isLink:
		_ = root.Remove(to) // of an earlier attempt; Symlink reports what stays
		err = root.Symlink(f.readLink(name), to)
	case info.Mode().IsRegular() && !f.isCopyOfImage(name, info):
		_ = root.Remove(to) // likewise
		err = f.exportFile(root, name)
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

func (f FS) exportFile(root *os.Root, name string) error {
	from, err := f.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read
	dir, err := root.Open("." + path.Dir(name))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it is only a directory
	source := fmt.Sprint("/proc/self/fd/", from.Fd())
	if unix.Linkat(unix.AT_FDCWD, source, int(dir.Fd()), path.Base(name), unix.AT_SYMLINK_FOLLOW) == nil {
		return nil
	}
	to, err := root.OpenFile(name[1:], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}
