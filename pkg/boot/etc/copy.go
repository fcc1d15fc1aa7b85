package etc

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// copyTree copies a directory, except for the entry named skip.
func copyTree(to, from, skip string) error {
	return filepath.WalkDir(from, func(path string, _ fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, from)
		if err != nil || name == "/"+skip {
			return err
		}
		return copyEntry(to+name, path)
	})
}

// copyEntry copies one entry with its metadata. What is in the way is removed, unless both
// are directories. Links are never followed. Whiteouts are device nodes and opaque
// directories have an extended attribute, so both survive.
func copyEntry(to, from string) error {
	var stat unix.Stat_t
	if err := unix.Lstat(from, &stat); err != nil {
		return &fs.PathError{Op: "lstat", Path: from, Err: err}
	}
	kind := stat.Mode & unix.S_IFMT
	there, statErr := os.Lstat(to)
	exists := statErr == nil
	merges := exists && there.IsDir() && kind == unix.S_IFDIR
	if exists && !merges {
		if err := os.RemoveAll(to); err != nil {
			return err
		}
	}
	var err error
	switch kind {
	case unix.S_IFLNK:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		if err := os.Symlink(target, to); err != nil {
			return err
		}
		return os.Lchown(to, int(stat.Uid), int(stat.Gid))
	case unix.S_IFDIR:
		err = os.MkdirAll(to, 0o700)
	case unix.S_IFREG:
		err = copyFile(to, from)
	default:
		err = unix.Mknod(to, kind, int(stat.Rdev))
	}
	if err != nil {
		return err
	}
	// The mode and the capabilities are meant for this owner. A set-user-ID file must not become root's.
	if err := os.Lchown(to, int(stat.Uid), int(stat.Gid)); err != nil {
		return err
	}
	if err := unix.Chmod(to, stat.Mode&0o7777); err != nil {
		return &fs.PathError{Op: "chmod", Path: to, Err: err}
	}
	if err := copyAttributes(to, from); err != nil {
		return err
	}
	return unix.UtimesNano(to, []unix.Timespec{stat.Atim, stat.Mtim})
}

func copyFile(to, from string) error {
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	w, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Close())
}

func copyAttributes(to, from string) error {
	buffer := make([]byte, 64<<10) // XATTR_LIST_MAX and XATTR_SIZE_MAX
	n, err := unix.Llistxattr(from, buffer)
	if errors.Is(err, unix.ENOTSUP) {
		return nil
	} else if err != nil {
		return err
	}
	for _, name := range strings.FieldsFunc(string(buffer[:n]), func(r rune) bool { return r == 0 }) {
		n, err := unix.Lgetxattr(from, name, buffer)
		if err == nil {
			err = unix.Lsetxattr(to, name, buffer[:n], 0)
		}
		if err != nil {
			return &fs.PathError{Op: "copy " + name + " of", Path: from, Err: err}
		}
	}
	return nil
}
