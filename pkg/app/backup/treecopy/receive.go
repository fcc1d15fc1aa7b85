package treecopy

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// BufferSize is the least for the reader of Receive. It limits a file's path and extended attributes.
const BufferSize = 1 << 20

type receiver struct {
	root   *os.Root
	top    string
	in     *bufio.Reader
	buffer []byte
}

// Receive applies one pass to the copy at top, and has it on the disk when it returns. Nobody else
// may write to the directory that top is in. Whatever the stream says, nothing outside that is touched.
func Receive(in *bufio.Reader, top string) error {
	if err := Apply(in, top); err != nil {
		return err
	}
	return atomicfile.SyncAll(filepath.Dir(top))
}

// Apply is Receive without the sync, for a pass during which the writers are paused.
func Apply(in *bufio.Reader, top string) error {
	root, err := os.OpenRoot(filepath.Dir(top))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it is only a directory
	r := receiver{root, filepath.Base(top), in, make([]byte, blockSize)}
	for {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return fmt.Errorf("cannot read the next file: %w", err)
		}
		var s step
		if err := json.Unmarshal(line, &s); err != nil {
			return fmt.Errorf("cannot read the next file: %w", err)
		}
		if s.Verb == endPass {
			return nil
		}
		if err := r.apply(s); err != nil {
			return fmt.Errorf("cannot copy %q: %w", s.Path, err)
		}
	}
}

func (r receiver) apply(s step) error {
	if !filepath.IsLocal(string(s.Path)) {
		return errors.New("it is outside the copy")
	}
	name := path.Join(r.top, string(s.Path))
	parent, err := r.root.OpenFile(path.Dir(name), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = parent.Close() }() // it is only a directory
	if s.Verb == remove || s.Verb == create || s.Verb == hardLink {
		if err := r.root.RemoveAll(name); err != nil {
			return err
		}
	}
	dir, base := int(parent.Fd()), path.Base(name)
	switch s.Verb {
	case remove:
		return nil
	case create:
		return createAt(dir, base, s)
	case hardLink:
		return r.root.Link(path.Join(r.top, string(s.Target)), name)
	case write:
		return r.write(dir, base, s)
	case finish:
		return r.finish(dir, base, s)
	}
	return fmt.Errorf("unknown step %q", s.Verb)
}

func createAt(dir int, base string, s step) error {
	switch kind := s.Mode & unix.S_IFMT; kind {
	case unix.S_IFDIR:
		return unix.Mkdirat(dir, base, 0o700)
	case unix.S_IFLNK:
		return unix.Symlinkat(string(s.Target), dir, base)
	default:
		return unix.Mknodat(dir, base, kind|0o600, int(s.Device))
	}
}

func requireKind(dir int, base string, kind uint32) error {
	var info unix.Stat_t
	if err := unix.Fstatat(dir, base, &info, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if info.Mode&unix.S_IFMT != kind {
		return errors.New("it is another type of file")
	}
	return nil
}

// change opens a regular file, and never a device.
func change(dir int, base string, use func(*os.File) error) error {
	if err := requireKind(dir, base, unix.S_IFREG); err != nil {
		return err
	}
	file, err := openAt(dir, base, unix.O_WRONLY)
	if err != nil {
		return err
	}
	err = use(file)
	return errors.Join(err, file.Close())
}

func (r receiver) write(dir int, base string, s step) error {
	if s.Size < 0 || s.Size > blockSize {
		return errors.New("a block is too large")
	}
	block := r.buffer[:s.Size]
	if _, err := io.ReadFull(r.in, block); err != nil {
		return err
	}
	return change(dir, base, func(file *os.File) error {
		_, err := file.WriteAt(block, s.Offset)
		return err
	})
}

// finish sets the owner BEFORE the mode and the extended attributes, of which that clears some.
func (r receiver) finish(dir int, base string, s step) error {
	kind := s.Mode & unix.S_IFMT
	if err := requireKind(dir, base, kind); err != nil {
		return err
	}
	if kind == unix.S_IFREG {
		if err := change(dir, base, func(file *os.File) error { return file.Truncate(s.Size) }); err != nil {
			return err
		}
	}
	if err := unix.Fchownat(dir, base, int(s.UID), int(s.GID), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if err := r.setXattrs(inDir(dir, base), s.Xattrs); err != nil {
		return err
	}
	if kind != unix.S_IFLNK {
		if err := unix.Fchmodat(dir, base, s.Mode&^unix.S_IFMT, 0); err != nil {
			return err
		}
	}
	return unix.UtimesNanoAt(dir, base, []unix.Timespec{s.Modified, s.Modified}, unix.AT_SYMLINK_NOFOLLOW)
}

// setXattrs also removes the ACL that a file has inherited from its directory.
func (r receiver) setXattrs(file string, wanted []Xattr) error {
	names, err := xattrNames(file, r.buffer)
	if err != nil {
		return err
	}
	for _, name := range names {
		_ = unix.Lremovexattr(file, string(name)) // a security module may keep its label
	}
	for _, x := range wanted {
		if err := unix.Lsetxattr(file, string(x.Name), x.Value, 0); err != nil {
			return fmt.Errorf("cannot set the attribute %s: %w", x.Name, err)
		}
	}
	return nil
}
