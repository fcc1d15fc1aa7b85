package archive

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// ErrOwn is what Packer.Fail hears of the archive itself.
var ErrOwn = errors.New("it is the archive")

// A Packer writes files into a tar archive, those of a directory sorted by name, so that
// the same tree gives the same bytes. Sockets are left out: tar has no such kind, and they
// mean nothing without who listens.
type Packer struct {
	Writer    *tar.Writer
	Raw       io.Writer // what Writer writes to; if it is set, holes are left out
	Xattrs    bool
	Numeric   bool // leave the names of owners out
	Follow    bool // take what symlinks lead to
	OneDevice bool
	Flat      bool      // take directories without what is in them
	Own       [2]uint64 // device and inode of the archive itself, which is left out

	Skip func(name string) bool     // leave this member and all below it out; may be nil
	Edit func(*tar.Header)          // change what is recorded of a file; may be nil
	Done func(*tar.Header)          // hears of each member; may be nil
	Fail func(path string, _ error) // hears of what could not be read; the others follow
	// Changed hears of a file that was written to while it was read; may be nil.
	Changed func(path string)

	names  owner.Names
	buffer []byte
	links  map[[2]uint64]string // the first name of each file that has several
	above  [][2]uint64          // the directories that are being packed
	root   uint64               // device of the operand
}

// Pack writes a whole archive of file, under name. What cannot be read is an error. edit changes
// what is recorded of a file; it may be nil.
func Pack(w io.Writer, file, name string, edit func(*tar.Header)) error {
	return packWhole(w, &Packer{Edit: edit}, file, name)
}

func packWhole(w io.Writer, p *Packer, file, name string) error {
	var failed error
	p.Writer, p.Xattrs, p.Numeric = tar.NewWriter(w), true, true
	p.Fail = func(file string, err error) { failed = errors.Join(failed, fmt.Errorf("%s: %w", file, err)) }
	if err := p.Add(file, name); err != nil {
		return err
	}
	return errors.Join(failed, p.Writer.Close())
}

// A source is a file to pack. It is reached from its open directory, so a tree may be deeper than a path can be long.
type source struct {
	dir        int
	name, path string // in dir; from the working directory
	info       unix.Stat_t
}

func (s *source) id() [2]uint64 { return [2]uint64{s.info.Dev, s.info.Ino} }

// Add packs path, with everything below it, as name. The error is one of writing.
func (p *Packer) Add(path, name string) error {
	s := &source{dir: unix.AT_FDCWD, name: path, path: path}
	if err := p.stat(s); err != nil {
		p.Fail(path, err)
		return nil
	}
	p.root = s.info.Dev
	return p.add(s, name)
}

func (p *Packer) stat(s *source) error {
	if p.Follow {
		return unix.Fstatat(s.dir, s.name, &s.info, 0)
	}
	return unix.Fstatat(s.dir, s.name, &s.info, unix.AT_SYMLINK_NOFOLLOW)
}

func (p *Packer) open(s *source, flags int) (*os.File, error) {
	if !p.Follow {
		flags |= unix.O_NOFOLLOW
	}
	return plainfile.OpenAt(s.dir, s.name, flags)
}

func (p *Packer) add(s *source, name string) error {
	kind := s.info.Mode & unix.S_IFMT
	if p.Skip != nil && p.Skip(name) || kind == unix.S_IFSOCK {
		return nil
	}
	if p.Own == s.id() {
		p.Fail(s.path, ErrOwn)
		return nil
	}
	if p.Follow && slices.Contains(p.above, s.id()) {
		p.Fail(s.path, errors.New("it leads back to a directory above"))
		return nil
	}
	h, err := p.header(s, name)
	if err != nil {
		p.leaveOut(s, err)
		return nil
	}
	if h.Typeflag == tar.TypeReg && kind == unix.S_IFREG { // Edit may have made it one
		err = p.content(s, h)
	} else {
		err = p.write(h)
	}
	if err != nil || h.Typeflag != tar.TypeDir || p.Flat || p.OneDevice && s.info.Dev != p.root {
		return err
	}
	return p.addBelow(s, strings.TrimSuffix(name, "/")+"/")
}

// leaveOut reports a file that gets no member, so that its other names do not become links to nothing.
func (p *Packer) leaveOut(s *source, err error) {
	delete(p.links, s.id())
	p.Fail(s.path, err)
}

// addBelow packs what is in a directory.
func (p *Packer) addBelow(s *source, prefix string) error {
	dir, err := p.open(s, unix.O_DIRECTORY)
	if err != nil {
		p.Fail(s.path, err)
		return nil
	}
	defer func() { _ = dir.Close() }() // it was only read
	names, err := dir.Readdirnames(-1)
	if err != nil {
		p.Fail(s.path, err)
	}
	slices.Sort(names)
	p.above = append(p.above, s.id())
	defer func() { p.above = p.above[:len(p.above)-1] }()
	below := source{dir: int(dir.Fd())}
	for _, name := range names {
		below.name, below.path = name, filepath.Join(s.path, name)
		if err := p.stat(&below); err != nil {
			p.Fail(below.path, err)
			continue
		}
		if err := p.add(&below, prefix+name); err != nil {
			return err
		}
	}
	return nil
}

func (p *Packer) write(h *tar.Header) error {
	if err := p.Writer.WriteHeader(h); err != nil {
		return fmt.Errorf("cannot archive %s: %w", h.Name, err)
	}
	if p.Done != nil {
		p.Done(h)
	}
	return nil
}

func (p *Packer) header(s *source, name string) (*tar.Header, error) {
	info := &s.info
	h := &tar.Header{
		Name: name, Mode: int64(info.Mode & 0o7777), Uid: int(info.Uid), Gid: int(info.Gid),
		ModTime: time.Unix(info.Mtim.Unix()), Typeflag: tar.TypeReg,
	}
	if !p.Numeric {
		h.Uname, h.Gname = named(p.names.User(info.Uid)), named(p.names.Group(info.Gid))
	}
	switch info.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		h.Typeflag, h.Name = tar.TypeDir, strings.TrimSuffix(name, "/")+"/"
	case unix.S_IFLNK:
		var target [unix.PathMax]byte
		n, err := unix.Readlinkat(s.dir, s.name, target[:])
		if err != nil {
			return nil, err
		}
		h.Typeflag, h.Linkname = tar.TypeSymlink, string(target[:n])
	case unix.S_IFIFO:
		h.Typeflag = tar.TypeFifo
	case unix.S_IFCHR, unix.S_IFBLK:
		h.Typeflag = tar.TypeChar
		if info.Mode&unix.S_IFMT == unix.S_IFBLK {
			h.Typeflag = tar.TypeBlock
		}
		h.Devmajor, h.Devminor = int64(unix.Major(info.Rdev)), int64(unix.Minor(info.Rdev))
	default:
		h.Size = info.Size
	}
	whiteout := h.Typeflag == tar.TypeChar && info.Rdev == 0 // overlayfs uses one inode for many
	if info.Nlink > 1 && h.Typeflag != tar.TypeDir && !whiteout {
		id := s.id()
		if first, ok := p.links[id]; ok {
			h.Typeflag, h.Linkname, h.Size = tar.TypeLink, first, 0
		} else if p.links == nil {
			p.links = map[[2]uint64]string{id: name}
		} else {
			p.links[id] = name
		}
	}
	if p.Xattrs && h.Typeflag != tar.TypeLink {
		if err := addXattrs(s.path, p.Follow, h); err != nil {
			return nil, err
		}
	}
	if p.Edit != nil {
		p.Edit(h)
	}
	return h, nil
}

// named drops what is only a number.
func named(owner string) string {
	if strings.Trim(owner, "0123456789") == "" {
		return ""
	}
	return owner
}

// content packs a regular file. One that shrinks meanwhile is filled up with zeros, and one
// that grows is cut, for its size is written already.
func (p *Packer) content(s *source, h *tar.Header) error {
	file, err := p.open(s, 0)
	if err != nil {
		p.leaveOut(s, err)
		return nil
	}
	defer file.Close()
	if p.Changed != nil {
		defer p.reportChange(s, file)
	}
	if p.Raw != nil {
		if data, ok := extents(file, h.Size); ok {
			return p.sparse(file, h, data)
		}
	}
	if err := p.write(h); err != nil {
		return err
	}
	if p.buffer == nil {
		p.buffer = make([]byte, 64<<10)
	}
	n, err := io.CopyBuffer(p.Writer, io.LimitReader(file, h.Size), p.buffer)
	if n == h.Size {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("the file shrank by %d bytes while it was read", h.Size-n)
	}
	if _, err := io.CopyN(p.Writer, zeroReader{}, h.Size-n); err != nil {
		return err // the archive has failed, and not the file
	}
	p.Fail(s.path, err)
	return nil
}

func (p *Packer) reportChange(s *source, file *os.File) {
	var now unix.Stat_t
	err := unix.Fstat(int(file.Fd()), &now)
	if err == nil && (now.Size != s.info.Size || now.Mtim != s.info.Mtim) {
		p.Changed(s.path)
	}
}

type zeroReader struct{}

func (zeroReader) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// MemberName is the name that a path gets in an archive: without what leads out of the
// folder where it will be unpacked.
func MemberName(file string) string {
	name := file
	if i := strings.LastIndex("/"+name+"/", "/../"); i >= 0 {
		name = name[min(i+3, len(name)):]
	}
	return cmp.Or(strings.TrimLeft(name, "/"), ".")
}
