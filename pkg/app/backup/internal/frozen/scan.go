package frozen

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// This file takes the manifest.

// A node is an entry of the manifest. There may be millions, so each scan reuses those of the scan before.
type node struct {
	filechange.Stamp
	name        string
	parent      *node     // nil for the top
	children    []*node   // sorted by name
	rare        *rare     // may be nil
	copy        *fileCopy // nil if it is read in place
	usage       int64
	uid, gid    uint32
	links       uint32
	number      uint32 // by which the kernel knows it
	isRewritten bool   // it was modified long after it was created
}

type rare struct {
	xattrs []treecopy.Xattr
	target string // of a symbolic link
	device uint32 // as FUSE encodes it
}

func (n *node) isDir() bool     { return n.Mode&unix.S_IFMT == unix.S_IFDIR }
func (n *node) isRegular() bool { return n.Mode&unix.S_IFMT == unix.S_IFREG }

// path is relative to the top.
func (n *node) path() string {
	switch {
	case n.parent == nil:
		return "."
	case n.parent.parent == nil:
		return n.name
	}
	return n.parent.path() + "/" + n.name
}

func (n *node) child(name string) *node {
	at, isFound := slices.BinarySearchFunc(n.children, name, func(c *node, name string) int { return strings.Compare(c.name, name) })
	if !isFound {
		return nil
	}
	return n.children[at]
}

func byName(a, b *node) int { return strings.Compare(a.name, b.name) }

// walk leaves out the children of a node for which visit is false.
func (n *node) walk(visit func(*node) bool) {
	if !visit(n) {
		return
	}
	for _, c := range n.children {
		c.walk(visit)
	}
}

func stat(dir int, base string) (info unix.Statx_t, err error) {
	err = unix.Statx(dir, base, unix.AT_SYMLINK_NOFOLLOW|unix.AT_EMPTY_PATH, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &info)
	return info, err
}

func versionOf(info *unix.Statx_t) filechange.Version {
	return filechange.Version{
		ID:       filechange.ID{Device: unix.Mkdev(info.Dev_major, info.Dev_minor), Inode: info.Ino},
		Mode:     uint32(info.Mode),
		Size:     int64(info.Size),
		Modified: unix.Timespec{Sec: info.Mtime.Sec, Nsec: int64(info.Mtime.Nsec)},
		Changed:  time.Unix(info.Ctime.Sec, int64(info.Ctime.Nsec)).UnixNano(),
	}
}

var errChanged = errors.New("it has changed while it was read")

// IsChange reports whether an error comes from a change of the tree.
func IsChange(err error) bool {
	causes := []error{unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.EINVAL, unix.ENODATA, errChanged}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

type scan struct {
	*View
	isLast       bool
	isMountPoint bool
	buffer       []byte
}

// Scan renews the manifest. Only the last scan fails if the tree changes meanwhile, and it does not wait for the disk.
func (v *View) Scan(ctx context.Context, isLast bool) error {
	dir, err := openTop(v.path)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", v.path, err)
	}
	if v.dir != nil {
		_ = v.dir.Close() // it was only read
	}
	v.dir, v.scanned = dir, time.Now()
	if !isLast {
		v.barrier = filechange.NewBarrier(v.scanned.Add(-v.granularity))
	}
	if v.top == nil {
		v.top = &node{name: topName}
	}
	s := scan{v, isLast, treecopy.IsMountPoint(v.path), make([]byte, treecopy.XattrMax)}
	if _, err := s.update(ctx, int(dir.Fd()), ".", v.top); err != nil {
		return fmt.Errorf("cannot read %s: %w", v.path, err)
	}
	return nil
}

// update reports whether the view has the entry.
func (s scan) update(ctx context.Context, dir int, base string, n *node) (bool, error) {
	if err := context.Cause(ctx); err != nil {
		return false, err
	}
	info, err := stat(dir, base)
	if err != nil {
		return false, err
	}
	now := versionOf(&info)
	isSame := filechange.IsUnchanged(n.Stamp, now)
	n.Version, n.usage = now, int64(info.Blocks)*512
	n.uid, n.gid, n.links = info.Uid, info.Gid, info.Nlink
	n.isRewritten = info.Mask&unix.STATX_BTIME != 0 && info.Mtime.Sec-info.Btime.Sec > 60
	if s.leavesOut(n) {
		return false, nil
	}
	if !n.isDir() {
		n.children = nil
	} else if err := s.updateChildren(ctx, dir, base, n); err != nil {
		return false, err
	}
	n.Stamp = s.barrier.Stamp(now) // AFTER the sync of a directory
	if !isSame {
		n.rare, err = s.readRare(dir, base, &info)
	}
	return true, err
}

func (s scan) leavesOut(n *node) bool {
	if n == s.top {
		return false
	}
	isOfFileSystem := s.isMountPoint && n.parent == s.top && n.name == treecopy.LostAndFound
	return isOfFileSystem || n.Mode&unix.S_IFMT == unix.S_IFSOCK || s.skips != nil && s.skips(n.path(), n.isDir())
}

func (s scan) readRare(dir int, base string, info *unix.Statx_t) (*rare, error) {
	xattrs, err := treecopy.XattrsAt(dir, base, s.buffer)
	if err != nil {
		return nil, err
	}
	switch info.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		size, err := unix.Readlinkat(dir, base, s.buffer)
		if err != nil {
			return nil, err
		}
		return &rare{xattrs: xattrs, target: string(s.buffer[:size])}, nil
	case unix.S_IFCHR, unix.S_IFBLK:
		return &rare{xattrs: xattrs, device: info.Rdev_minor&0xff | info.Rdev_major<<8 | (info.Rdev_minor&^0xff)<<12}, nil
	}
	if len(xattrs) == 0 {
		return nil, nil
	}
	return &rare{xattrs: xattrs}, nil
}

func (s scan) updateChildren(ctx context.Context, parent int, base string, n *node) error {
	fd, err := unix.Openat(parent, base, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	dir := os.NewFile(uintptr(fd), base)
	defer func() { _ = dir.Close() }() // it was only read
	if !s.isLast {
		if err := s.barrier.Sync(fd, n.Device); err != nil {
			return err
		}
	}
	names := []string{s.only}
	if s.only == "" || n != s.top {
		names, err = dir.Readdirnames(-1)
	}
	if err != nil {
		return err
	}
	slices.Sort(names)
	children := make([]*node, 0, len(names))
	for _, child := range n.children {
		if s.isKept(child) {
			children = append(children, child)
		}
	}
	for _, name := range slices.Compact(names) {
		child := n.child(name)
		if child == nil {
			child = &node{name: name, parent: n}
		}
		if s.isKept(child) {
			continue
		}
		isThere, err := s.update(ctx, fd, name, child)
		switch _, isNamed := errors.AsType[*fs.PathError](err); {
		case IsChange(err) && !s.isLast:
		case err != nil && !isNamed:
			return &fs.PathError{Op: "at", Path: path.Join(n.path(), name), Err: err}
		case err != nil:
			return err
		case isThere:
			children = append(children, child)
		}
	}
	slices.SortFunc(children, byName)
	n.children = children
	return nil
}
