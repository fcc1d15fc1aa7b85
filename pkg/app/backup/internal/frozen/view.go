// Package frozen shows a directory as it was at one instant, without a copy of most of its files. Package save gives
// that view to restic. It runs on a node, in the helper process. See docs/adr/0179-frozen-views.md.
//
// A view has a manifest of all entries, and copies of the files that are likely to change. The caller alternates Scan and
// Copy, the last time while the writers are paused, and then calls Show. Any other file is read in place, and cannot be
// read once it has changed: it is then lost.
//
// A file that is not settled, in the sense of package filechange, is always copied. It is shown with a change time that no
// later view repeats.
//
// The process that serves a view must not use its mount, because it could not be killed while it waits for itself.
package frozen

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
)

const (
	mountName = "view"
	// topName is the view's entry in the mount. Whoever does not see the mount thus gets an error, and no empty directory.
	topName = "data"
	// RootLink is a symbolic link to / beside a view. The kernel does not cache it, so a path through it fails once the
	// view has gone.
	RootLink = "root"
)

// A View is one directory. After an error it can only be closed.
type View struct {
	path        string
	skips       func(name string, isDir bool) bool // may be nil
	keeps       func(name string, isDir bool) bool // likewise
	only        string                             // see Only
	granularity time.Duration

	dir       *os.File // at path, as of the last scan
	top       *node
	barrier   filechange.Barrier // of the latest scan that was not the last
	scanned   time.Time
	hasXattrs bool

	store  string
	copies map[filechange.ID]*fileCopy // without those that are kept
	made   int                         // how many copies it has made

	server *server
	shown  atomic.Pointer[[]*node] // by their numbers

	mu   sync.Mutex
	lost Lost
}

// Lost are the files that had changed or gone when they were to be read in place.
type Lost struct {
	// Example is the name of one of them, or "".
	Example string
	files   map[filechange.ID]bool
}

// Suits reports whether a path is a directory on a file system whose change times and inode numbers can be trusted.
func Suits(path string) bool {
	dir, err := openTop(path)
	if err != nil {
		return false
	}
	defer func() { _ = dir.Close() }() // it was only read
	return filechange.IsTrusted(int(dir.Fd()))
}

func openTop(path string) (*os.File, error) {
	how := unix.OpenHow{Flags: unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	fd, err := unix.Openat2(unix.AT_FDCWD, path, &how)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), path), nil
}

// New takes an absolute path without symbolic links. The view lacks sockets. The caller calls Close.
func New(path string) *View {
	return &View{path: path, granularity: filechange.Granularity, copies: map[filechange.ID]*fileCopy{}}
}

// LeaveOut makes the following scans drop the entries for which skips is true. Their names are relative to the path.
func (v *View) LeaveOut(skips func(name string, isDir bool) bool) { v.skips = skips }

// Only makes the following scans visit one entry of the directory, and no other.
func (v *View) Only(base string) { v.only = base }

// Keep makes the following scans and copies leave the entries for which keeps is true as they are in the view.
// Such a file may have been copied while it changed.
func (v *View) Keep(keeps func(name string, isDir bool) bool) {
	v.keeps = keeps
	v.top.walk(func(n *node) bool {
		if !v.isKept(n) {
			return true
		}
		n.walk(func(kept *node) bool {
			delete(v.copies, kept.ID) // another file may get its inode
			return true
		})
		return false
	})
}

func (v *View) isKept(n *node) bool {
	return v.keeps != nil && n != v.top && v.keeps(n.path(), n.isDir())
}

// Mount takes an empty directory for the mount and the copies, which only root can reach. It must come BEFORE Copy.
// It returns where the view will be after Show, and fails on a host without FUSE.
func (v *View) Mount(store string) (at string, err error) {
	v.store = store
	point := filepath.Join(store, mountName)
	if err := os.Mkdir(point, 0o700); err != nil {
		return "", err
	}
	v.shown.Store(&[]*node{nil, newRoot()})
	v.server, err = mount(point, v.respond)
	if err != nil {
		return "", fmt.Errorf("cannot mount a FUSE file system: %w", err)
	}
	return filepath.Join(point, topName), nil
}

func newRoot(children ...*node) *node {
	return &node{number: 1, Mode: unix.S_IFDIR | 0o500, links: 2, children: children}
}

// Show comes after the last Copy. It may be repeated.
func (v *View) Show() {
	if v.top.number != 0 {
		return
	}
	v.markLinks()
	link := &node{name: RootLink, number: 2, Mode: unix.S_IFLNK | 0o777, links: 1, rare: &rare{target: "/"}}
	all := []*node{nil, newRoot(v.top, link), link}
	v.top.walk(func(n *node) bool {
		n.number = uint32(len(all))
		all = append(all, n)
		v.hasXattrs = v.hasXattrs || n.rare != nil && len(n.rare.xattrs) > 0
		return true
	})
	v.shown.Store(&all)
}

// Lost returns the files whose reads have failed because of a change. It is valid once the readers have finished.
func (v *View) Lost() Lost {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.lost
}

// Close leaves the store for the caller to remove. Whoever still reads the view gets errors. It may be repeated.
func (v *View) Close() {
	if v.server != nil {
		_ = Unmount(v.store) // the removal of the store reports that
		v.server.close()
	}
	if v.dir != nil {
		_ = v.dir.Close() // it was only read
	}
	v.server, v.dir, v.top, v.copies = nil, nil, nil, nil
	v.shown.Store(nil)
}

// Unmount removes the mount from a store, as after its process has died. It does nothing to any other directory.
func Unmount(store string) error {
	err := unix.Unmount(filepath.Join(store, mountName), unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	for _, noMount := range []error{unix.ENOENT, unix.ENOTDIR, unix.EINVAL, unix.EPERM} {
		if errors.Is(err, noMount) {
			return nil
		}
	}
	return err
}
