// Package containerfs reaches the files that a container has written outside its data, from the node. It needs no
// request to the engine, so it works while the container is frozen or stopped. The container controls those files,
// so no symbolic link leads out of them, and only regular files are opened.
//
// It runs on a node, in the helper process. Packages dbfile, inventory and observe call it.
package containerfs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// An FS is the tree that one container sees. The zero value has no files.
type FS struct {
	own    string             // the container's writable layer
	image  []string           // the layers below it, the topmost first
	mounts map[string]subtree // by their targets, which have no symbolic links
}

// A subtree is a path below a trusted directory of the node. The zero value cannot be reached.
type subtree struct {
	base, name string
	isInMemory bool
}

// Of takes a container, and where the node has its volumes and bind mounts.
func Of(c container.InspectResponse, places []spec.MountedPlace) FS {
	f := FS{mounts: map[string]subtree{}}
	if c.GraphDriver == nil {
		return f
	}
	f.own, f.image = c.GraphDriver.Data["UpperDir"], strings.Split(c.GraphDriver.Data["LowerDir"], ":")
	sources := map[string]string{}
	for _, target := range tmpfsTargets(c) {
		sources[path.Clean(target)] = ""
	}
	for _, p := range places {
		sources[p.Target] = p.Path
	}
	for _, written := range slices.Sorted(maps.Keys(sources)) { // a directory comes before what is mounted in it
		target := f.Resolve(written)
		switch {
		case sources[written] != "":
			f.mounts[target] = subtree{base: "/", name: sources[written]}
		case c.State != nil && c.State.Pid != 0:
			f.mounts[target] = subtree{base: fmt.Sprintf("/proc/%d/root", c.State.Pid), name: target, isInMemory: true}
		default:
			f.mounts[target] = subtree{isInMemory: true}
		}
	}
	return f
}

// OfDir returns a trusted directory of the node, whose content a container has made, as a tree without mounts.
func OfDir(dir string) FS { return FS{own: dir} }

// Stat describes what the container has written at a path without links, or returns nil.
func (f FS) Stat(name string) fs.FileInfo {
	file, err := f.written(name).find()
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }() // nothing was written
	info, _ := file.Stat()              // then it is nil
	return info
}

func tmpfsTargets(c container.InspectResponse) []string {
	if c.HostConfig == nil {
		return nil
	}
	targets := slices.Collect(maps.Keys(c.HostConfig.Tmpfs))
	for _, m := range c.HostConfig.Mounts {
		if m.Type == mount.TypeTmpfs {
			targets = append(targets, m.Target)
		}
	}
	return targets
}

// mountOver returns the target of the innermost mount that has a path, or "".
func (f FS) mountOver(name string) string { return spec.Innermost(maps.Keys(f.mounts), name) }

// IsMountPoint reports whether something is mounted at a path.
func (f FS) IsMountPoint(name string) bool { return f.mountOver(name) == name }

// Persists reports whether a path is in a volume or a bind mount, so that its file outlives the container.
func (f FS) Persists(name string) bool {
	over := f.mountOver(name)
	return over != "" && !f.mounts[over].isInMemory
}

// written returns where the node has what the container writes to a path.
func (f FS) written(name string) subtree {
	over := f.mountOver(name)
	if over == "" {
		return subtree{base: f.own, name: name}
	}
	at := f.mounts[over]
	at.name = path.Join(at.name, strings.TrimPrefix(name, over))
	return at
}

// shown returns the file that the container sees at a path, or nil. The caller closes it.
func (f FS) shown(name string) *os.File {
	if file, err := f.written(name).find(); err == nil {
		return file
	}
	if f.mountOver(name) != "" {
		return nil
	}
	return f.inImage(name)
}

func (f FS) inImage(name string) *os.File {
	for _, layer := range f.image {
		if file, err := (subtree{base: layer, name: name}).find(); err == nil {
			return file
		}
	}
	return nil
}

// find returns a file of any type that can be neither read nor written. A path through a link does not exist.
func (s subtree) find() (*os.File, error) {
	if s.base == "" {
		return nil, fs.ErrNotExist
	}
	base, err := os.OpenFile(s.base, unix.O_PATH|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = base.Close() }() // it is only a directory
	how := unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_BENEATH}
	fd, err := unix.Openat2(int(base.Fd()), cmp.Or(strings.TrimPrefix(s.name, "/"), "."), &how)
	if errors.Is(err, unix.ELOOP) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ENAMETOOLONG) {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: s.name, Err: err}
	}
	return os.NewFile(uintptr(fd), s.name), nil
}

// open fails with fs.ErrNotExist for anything but a regular file, because opening a FIFO or a device has effects.
func (s subtree) open(flag int) (*os.File, error) {
	found, err := s.find()
	if err != nil {
		return nil, err
	}
	defer func() { _ = found.Close() }() // nothing was written
	info, err := found.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, &fs.PathError{Op: "open", Path: s.name, Err: fs.ErrNotExist}
	}
	return os.OpenFile(fmt.Sprint("/proc/self/fd/", found.Fd()), flag|unix.O_NONBLOCK, 0) // a lease must not block it
}

// Resolve follows the symbolic links in an absolute path as the container would. The path need not exist.
func (f FS) Resolve(name string) string {
	done, rest := "/", strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		next := path.Join(done, rest[0])
		rest = rest[1:]
		to := f.readLink(next)
		if to == "" || links == maxLinks {
			done = next
			continue
		}
		links++
		if path.IsAbs(to) {
			done = "/"
		}
		rest = append(strings.Split(to, "/"), rest...)
	}
	return done
}

// readLink returns "" for anything but a symbolic link.
func (f FS) readLink(name string) string {
	file := f.shown(name)
	if file == nil {
		return ""
	}
	defer func() { _ = file.Close() }() // nothing was written
	buffer := make([]byte, unix.PathMax)
	size, err := unix.Readlinkat(int(file.Fd()), "", buffer)
	if err != nil {
		return ""
	}
	return string(buffer[:size])
}

// Open opens a regular file that the container has written, or has in a mount, for reading. Its path has no links.
func (f FS) Open(name string) (*os.File, error) { return f.written(name).open(os.O_RDONLY) }

// Remove deletes a file that Open has found. The container must not run.
func (f FS) Remove(name string) error {
	dir, err := f.written(path.Dir(name)).find()
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it is only a directory
	return unix.Unlinkat(int(dir.Fd()), path.Base(name), 0)
}

// OpenOnNode opens a regular file of the node, which a container may have replaced. Its path has no links.
func OpenOnNode(name string, flag int) (*os.File, error) {
	return subtree{base: "/", name: name}.open(flag)
}

// CreateOnNode creates a private file that does not exist yet, in a directory that a container may have replaced.
func CreateOnNode(name string) (*os.File, error) {
	how := unix.OpenHow{Flags: unix.O_WRONLY | unix.O_CREAT | unix.O_EXCL | unix.O_CLOEXEC, Mode: 0o600, Resolve: unix.RESOLVE_NO_SYMLINKS}
	fd, err := unix.Openat2(unix.AT_FDCWD, name, &how)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}
