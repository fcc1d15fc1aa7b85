package volume

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
)

// InnerMounts returns, by volume, a mount point among its own files, such as a disk that an operator
// has mounted there. A volume that is itself a mount is left out: Discard unmounts it as a whole.
func (s *Store) InnerMounts() (map[string]string, error) {
	dir, err := filepath.Abs(s.dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find the volume directory: %w", err)
	}
	mounts, err := mountinfo.Self()
	if err != nil {
		return nil, err
	}
	inner, whole := map[string]string{}, map[string]bool{}
	for _, m := range mounts {
		path, below := strings.CutPrefix(m.Path, dir+"/")
		name, rest, _ := strings.Cut(path, "/")
		switch {
		case !below:
		case rest == dataDir:
			whole[name] = true
		case !whole[name]: // or it is on top of that mount
			inner[name] = m.Path
		}
	}
	return inner, nil
}

// removeTree is os.RemoveAll, but fails at a mount point, and leaves the files there alone.
func removeTree(path string) error {
	parent, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = parent.Close() }()
	return removeEntry(parent, filepath.Base(path))
}

func removeEntry(parent *os.File, name string) error {
	at, path := int(parent.Fd()), filepath.Join(parent.Name(), name)
	err := unix.Unlinkat(at, name, 0)
	if errors.Is(err, unix.EISDIR) {
		err = emptyDirectory(parent, name)
		if err != nil {
			return err
		}
		err = unix.Unlinkat(at, name, unix.AT_REMOVEDIR)
	}
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return &os.PathError{Op: "remove", Path: path, Err: err}
	}
	return nil
}

// emptyDirectory removes what it can, and returns the first error.
func emptyDirectory(parent *os.File, name string) (failed error) {
	path := filepath.Join(parent.Name(), name)
	how := &unix.OpenHow{Flags: unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_XDEV}
	fd, err := unix.Openat2(int(parent.Fd()), name, how)
	switch {
	case errors.Is(err, unix.ENOENT): // a sweep at the same time was quicker
		return nil
	case errors.Is(err, unix.EXDEV):
		return fmt.Errorf("%s is a mount point, whose files are kept: unmount it", path)
	case err != nil:
		return &os.PathError{Op: "open", Path: path, Err: err}
	}
	dir := os.NewFile(uintptr(fd), path)
	defer func() { _ = dir.Close() }()
	for {
		names, err := dir.Readdirnames(1024)
		for _, name := range names {
			failed = cmp.Or(failed, removeEntry(dir, name))
		}
		if errors.Is(err, io.EOF) || errors.Is(err, unix.ENOENT) {
			return failed
		}
		if err != nil {
			return err
		}
	}
}
