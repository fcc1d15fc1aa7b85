package archive

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/owner"
)

// ErrOutside is returned for a member that would lie outside the folder.
var ErrOutside = errors.New("the path escapes the destination directory")

// An Extractor makes the members of tar archives below one folder. Every path is walked
// inside that folder, also through symlinks, those that were there before included: a link
// to somewhere else is an error, never followed.
type Extractor struct {
	Owner   bool // give files to the owner that the archive names; needs root
	Numeric bool // by number, not by name
	Modes   bool // exactly the archive's permissions; otherwise less Umask, and no set-user-ID
	Umask   uint32
	NoTimes bool // leave the time of extraction
	Xattrs  bool
	KeepOld bool // a file that is there is an error (os.ErrExist); otherwise it is replaced
	// Overwrite writes into a regular file that is there, so that its other names and bind mounts of it change too.
	Overwrite bool
	// Inside takes the folder for the root of the file system, so that an absolute symlink in
	// the archive leads to a place below it.
	Inside bool
	// Early has the kernel begin to write a file to the disk when it is whole, so that a sync of
	// all takes less time at the end.
	Early bool

	root    *os.Root
	top     *folder // the root itself
	last    *folder
	folders []tar.Header // whose times and modes are set at the end
	names   owners
	buffer  []byte
}

// A folder is the last one that something was made in, kept open for the next member.
type folder struct {
	*os.File
	path string
}

func (f *folder) fd() int { return int(f.Fd()) }

type owners struct{ users, groups map[string]int }

// Open says below which folder members are made. It has to be there.
func (e *Extractor) Open(dir string) (err error) {
	e.root, err = os.OpenRoot(dir)
	if err != nil {
		return err
	}
	top, err := e.root.Open(".")
	if err != nil {
		_ = e.root.Close() // nothing was written
		return err
	}
	e.top = &folder{top, "."}
	e.buffer = make([]byte, 256<<10)
	e.names = owners{map[string]int{}, map[string]int{}}
	return nil
}

// Close gives directories their modes and times, which making files in them would have
// changed, and lets go of the folder.
func (e *Extractor) Close() error {
	var failed []error
	for _, h := range slices.Backward(e.folders) {
		if err := e.finishFolder(&h); err != nil {
			failed = append(failed, fmt.Errorf("cannot finish %s: %w", h.Name, err))
		}
	}
	if e.last != nil {
		e.last.Close()
	}
	return errors.Join(append(failed, e.top.Close(), e.root.Close())...)
}

// Clean returns the path of a member below the folder: "." for the folder itself.
func Clean(name string) (string, error) {
	if slices.Contains(strings.Split(name, "/"), "..") {
		return "", ErrOutside
	}
	return cmp.Or(strings.TrimPrefix(path.Clean("/"+name), "/"), "."), nil
}

// parent opens the directory that holds name and makes it when it is missing.
func (e *Extractor) parent(name string) (*folder, error) {
	dir := path.Dir(name)
	if e.last != nil && e.last.path == dir {
		return e.last, nil
	}
	opened, err := e.open(dir)
	if errors.Is(err, os.ErrNotExist) && dir != "." {
		above, aboveErr := e.parent(dir)
		if aboveErr != nil {
			return nil, aboveErr
		}
		if err = unix.Mkdirat(above.fd(), path.Base(dir), 0o777&^e.Umask); err == nil {
			opened, err = e.open(dir)
		}
	}
	if err != nil {
		return nil, err
	}
	if e.last != nil {
		e.last.Close()
	}
	e.last = opened
	return opened, nil
}

func (e *Extractor) open(dir string) (*folder, error) {
	if e.Inside {
		return e.resolve(dir, unix.RESOLVE_IN_ROOT|unix.RESOLVE_NO_MAGICLINKS)
	}
	// One call opens a path without symlinks. Any other is left to os.Root, which takes two for each of its parts.
	if opened, err := e.resolve(dir, unix.RESOLVE_BENEATH|unix.RESOLVE_NO_SYMLINKS); err == nil {
		return opened, nil
	}
	file, err := e.root.OpenFile(dir, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	return &folder{file, dir}, nil
}

func (e *Extractor) resolve(dir string, rules uint64) (*folder, error) {
	fd, err := unix.Openat2(e.top.fd(), dir, &unix.OpenHow{Flags: unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: rules})
	if err != nil {
		return nil, &os.PathError{Op: "openat2", Path: dir, Err: err}
	}
	return &folder{os.NewFile(uintptr(fd), dir), dir}, nil
}

// Add makes one member. content is read for regular files.
func (e *Extractor) Add(h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader { // not a file: git archive puts the commit there
		return nil
	}
	name, err := Clean(h.Name)
	if err != nil {
		return err
	}
	if name == "." {
		if h.Typeflag == tar.TypeDir {
			e.folders = append(e.folders, *h)
		}
		return nil
	}
	dir, err := e.parent(name)
	if err != nil {
		return err
	}
	base := path.Base(name)
	var old unix.Stat_t
	if h.Typeflag == tar.TypeLink {
		// GNU tar stores a file that is named twice as a link to itself.
		if target, _ := Clean(h.Linkname); target == name {
			return unix.Fstatat(dir.fd(), base, &old, unix.AT_SYMLINK_NOFOLLOW)
		}
		// What is in the way stays if the link has no target.
		if err := e.link(dir, base, h.Linkname); err != unix.EEXIST {
			return err
		}
	}
	isFile := h.Typeflag == tar.TypeReg || h.Typeflag == tar.TypeGNUSparse
	if e.Overwrite && !e.KeepOld && isFile && unix.Fstatat(dir.fd(), base, &old, unix.AT_SYMLINK_NOFOLLOW) == nil && old.Mode&unix.S_IFMT == unix.S_IFREG {
		return e.file(dir, base, h, content, unix.O_TRUNC)
	}
	if isFile { // mostly nothing is in the way, and O_EXCL tells
		if err := e.file(dir, base, h, content, unix.O_CREAT|unix.O_EXCL); err != unix.EEXIST {
			return err
		}
	}
	if done, err := e.clear(dir, base, h.Typeflag == tar.TypeDir); done || err != nil {
		if done {
			e.folders = append(e.folders, *h)
		}
		return err
	}
	switch h.Typeflag {
	case tar.TypeDir:
		e.folders = append(e.folders, *h)
		return unix.Mkdirat(dir.fd(), base, 0o700)
	case tar.TypeReg, tar.TypeGNUSparse, '\x00', '7':
		return e.file(dir, base, h, content, unix.O_CREAT|unix.O_EXCL)
	case tar.TypeLink:
		return e.link(dir, base, h.Linkname)
	case tar.TypeSymlink:
		err = unix.Symlinkat(h.Linkname, dir.fd(), base)
	case tar.TypeFifo:
		err = unix.Mknodat(dir.fd(), base, unix.S_IFIFO|0o600, 0)
	case tar.TypeChar, tar.TypeBlock:
		kind := uint32(unix.S_IFCHR)
		if h.Typeflag == tar.TypeBlock {
			kind = unix.S_IFBLK
		}
		err = unix.Mknodat(dir.fd(), base, kind|0o600, int(unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor))))
	default:
		return fmt.Errorf("unsupported member type %q", h.Typeflag)
	}
	if err != nil {
		return err
	}
	return e.finish(dir.fd(), base, h)
}

// clear takes away what is in the place of a member. done says that a directory is there
// and a directory is wanted.
func (e *Extractor) clear(dir *folder, base string, wantDir bool) (done bool, err error) {
	var old unix.Stat_t
	if err := unix.Fstatat(dir.fd(), base, &old, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		if err == unix.ENOENT {
			err = nil
		}
		return false, err
	}
	isDir := old.Mode&unix.S_IFMT == unix.S_IFDIR
	switch {
	case isDir && wantDir:
		return true, nil
	case e.KeepOld:
		return false, unix.EEXIST
	case isDir:
		return false, unix.Unlinkat(dir.fd(), base, unix.AT_REMOVEDIR) // only an empty one
	}
	return false, unix.Unlinkat(dir.fd(), base, 0)
}

func (e *Extractor) file(dir *folder, base string, h *tar.Header, content io.Reader, flags int) error {
	fd, err := unix.Openat(dir.fd(), base, flags|unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), h.Name)
	defer file.Close()
	if Sparse(h) {
		err = copySparse(file, content, h.Size)
	} else {
		_, err = io.CopyBuffer(struct{ io.Writer }{file}, content, e.buffer) // a file would take a new one
	}
	if err != nil {
		return err
	}
	if err := e.finish(dir.fd(), base, h); err != nil {
		return err
	}
	if e.Early {
		_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // not all file systems can
	}
	return file.Close()
}

// link makes a hard link to a member that came before, which may not be outside either.
func (e *Extractor) link(dir *folder, base, target string) error {
	target, err := Clean(target)
	if err != nil {
		return err
	}
	from, err := e.open(path.Dir(target))
	if err != nil {
		return err
	}
	defer from.Close()
	return unix.Linkat(from.fd(), path.Base(target), dir.fd(), base, 0)
}

func (e *Extractor) finishFolder(h *tar.Header) error {
	name, err := Clean(h.Name)
	if err != nil {
		return err
	}
	dir, err := e.open(path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	if name == "." {
		return e.finish(dir.fd(), ".", h)
	}
	var now unix.Stat_t
	if err := unix.Fstatat(dir.fd(), path.Base(name), &now, unix.AT_SYMLINK_NOFOLLOW); err != nil || now.Mode&unix.S_IFMT != unix.S_IFDIR {
		return err // a later member took its place
	}
	return e.finish(dir.fd(), path.Base(name), h)
}

// finish sets owner, mode, attributes and time, in this order: a new owner clears the
// set-user-ID bit. The file cannot be a link to something else, for it was just made.
func (e *Extractor) finish(dir int, base string, h *tar.Header) error {
	if e.Owner {
		uid, gid := e.names.of(h, e.Numeric)
		if err := unix.Fchownat(dir, base, uid, gid, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return fmt.Errorf("cannot change the owner to %d:%d: %w", uid, gid, err)
		}
	}
	if h.Typeflag != tar.TypeSymlink {
		mode := uint32(h.Mode) & 0o7777
		if !e.Modes {
			mode = mode & 0o777 &^ e.Umask
		}
		if err := unix.Fchmodat(dir, base, mode, 0); err != nil {
			return err
		}
	}
	if e.Xattrs {
		if err := setXattrs(dir, base, h); err != nil {
			return err
		}
	}
	if e.NoTimes {
		return nil
	}
	modified, err := unix.TimeToTimespec(h.ModTime)
	if err != nil {
		return err
	}
	accessed := unix.Timespec{Nsec: unix.UTIME_OMIT}
	return unix.UtimesNanoAt(dir, base, []unix.Timespec{accessed, modified}, unix.AT_SYMLINK_NOFOLLOW)
}

// of returns the owner on this machine: by name where there is one, as tar always did.
func (o owners) of(h *tar.Header, numeric bool) (uid, gid int) {
	find := func(known map[string]int, name string, number int, look func(string) (uint32, error)) int {
		if numeric || name == "" {
			return number
		}
		if id, ok := known[name]; ok && id >= 0 {
			return id
		} else if ok {
			return number
		}
		known[name] = -1
		if id, err := look(name); err == nil {
			known[name] = int(id)
			return int(id)
		}
		return number
	}
	return find(o.users, h.Uname, h.Uid, owner.UserID), find(o.groups, h.Gname, h.Gid, owner.GroupID)
}
