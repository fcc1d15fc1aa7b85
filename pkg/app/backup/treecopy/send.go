package treecopy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
)

// A Source is one tree, and what the receiver has of it. After an error it is of no further use.
type Source struct {
	path        string
	granularity time.Duration
	barrier     filechange.Barrier // of the latest pass that was not the last
	seed        maphash.Seed
	top         *entry
	skips       func(name string, isDir bool) bool // may be nil
	keeps       func(name string, isDir bool) bool // likewise
}

// NewSource takes an absolute path without symbolic links.
func NewSource(path string) *Source {
	return &Source{path: path, granularity: filechange.Granularity, seed: maphash.MakeSeed()}
}

// LeaveOut makes the following passes neither visit nor copy the entries for which skips is true.
// Their names are relative to the top and have slashes. The top itself is never left out.
func (s *Source) LeaveOut(skips func(name string, isDir bool) bool) { s.skips = skips }

// Keep makes the following passes leave the entries for which keeps is true as the receiver has them, whatever happens
// to them here. Their names are as for LeaveOut.
func (s *Source) Keep(keeps func(name string, isDir bool) bool) { s.keeps = keeps }

func (s *Source) isKept(name string, e *entry) bool {
	return s.keeps != nil && s.keeps(name, e != nil && e.kind == unix.S_IFDIR)
}

// An entry is a file as the receiver has it.
type entry struct {
	kind     uint32 // S_IFMT, or 0 for a further hard link
	stamp    filechange.Stamp
	blocks   []uint64 // their hashes
	children map[string]*entry
}

type pass struct {
	*Source
	out           io.Writer
	isLast        bool
	steps         int
	linked        map[filechange.ID]string // the first path of each file that has several
	buffer, zeros []byte
}

var errChanged = errors.New("it has changed while it was read")

// Send writes one pass. Only the last pass fails if a file changes meanwhile.
func (s *Source) Send(ctx context.Context, out io.Writer, isLast bool) error {
	how := unix.OpenHow{Flags: unix.O_RDONLY | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
	parent, err := unix.Openat2(unix.AT_FDCWD, filepath.Dir(s.path), &how)
	if errors.Is(err, unix.ENOSYS) { // a project may move in from a host before Linux 5.6, whose paths package oldsite has chosen
		parent, err = unix.Open(filepath.Dir(s.path), int(how.Flags)|unix.O_NOFOLLOW, 0)
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", s.path, err)
	}
	defer func() { _ = unix.Close(parent) }() // it was only read
	p := &pass{
		Source: s, out: out, isLast: isLast,
		linked: map[filechange.ID]string{}, buffer: make([]byte, blockSize), zeros: make([]byte, blockSize),
	}
	if !isLast {
		s.barrier = filechange.NewBarrier(time.Now().Add(-s.granularity))
	}
	s.top, err = p.visit(ctx, parent, filepath.Base(s.path), ".", s.top)
	if err != nil {
		return fmt.Errorf("cannot copy %s: %w", s.path, err)
	}
	return p.send(step{Verb: endPass})
}

// sync does nothing in the last pass, which does not wait for the disk.
func (p *pass) sync(file *os.File, device uint64) error {
	if p.isLast {
		return nil
	}
	return p.barrier.Sync(int(file.Fd()), device)
}

func (p *pass) send(s step) error {
	p.steps++
	return json.NewEncoder(p.out).Encode(s)
}

// visit returns nil for a file that the receiver does not have afterwards.
func (p *pass) visit(ctx context.Context, dir int, base, name string, old *entry) (*entry, error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	now, err := p.update(ctx, dir, base, name, old)
	wasReplaced := slices.ContainsFunc([]error{unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.ENXIO, unix.EINVAL, unix.ENODATA, errChanged},
		func(cause error) bool { return errors.Is(err, cause) })
	switch _, isNamed := errors.AsType[*fs.PathError](err); {
	case wasReplaced && !p.isLast, err == nil && now == nil:
		// A later hard link cannot refer to a file that goes with its directory.
		maps.DeleteFunc(p.linked, func(_ filechange.ID, first string) bool { return strings.HasPrefix(first, name+"/") })
		return nil, p.send(step{Verb: remove, Path: []byte(name)})
	case err != nil && !isNamed:
		return nil, &fs.PathError{Op: "at", Path: name, Err: err}
	}
	return now, err
}

func (p *pass) update(ctx context.Context, dir int, base, name string, old *entry) (*entry, error) {
	var info unix.Stat_t
	if err := unix.Fstatat(dir, base, &info, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return nil, err
	}
	now, kind := filechange.VersionOf(&info), info.Mode&unix.S_IFMT
	if kind == unix.S_IFLNK && name == "." { // whoever mounts the copy would follow it
		return nil, errors.New("it was replaced by a symbolic link")
	}
	if kind == unix.S_IFSOCK || name == LostAndFound && IsMountPoint(p.path) {
		return nil, nil
	}
	if name != "." && p.skips != nil && p.skips(name, kind == unix.S_IFDIR) {
		return nil, nil
	}
	if first, isKnown := p.linked[now.ID]; isKnown && kind != unix.S_IFDIR && info.Nlink > 1 {
		return &entry{}, p.send(step{Verb: hardLink, Path: []byte(name), Target: []byte(first)})
	}
	e, stepsBefore := old, p.steps
	isSame := old != nil && filechange.IsUnchanged(old.stamp, now)
	hasContent := kind == unix.S_IFDIR || kind == unix.S_IFREG
	canUpdate := old != nil && old.kind == kind && hasContent
	if !isSame && !canUpdate {
		e = &entry{kind: kind}
		if err := p.create(dir, base, name, &info); err != nil {
			return nil, err
		}
	}
	var err error
	switch {
	case kind == unix.S_IFDIR:
		err = p.sendChildren(ctx, dir, base, name, e, now.Device)
	case kind == unix.S_IFREG && !isSame:
		info.Size, err = p.sendBlocks(ctx, dir, base, name, e, now)
	}
	if err == nil && (!isSame || p.steps != stepsBefore) { // a step in a directory may have set its time
		err = p.finish(dir, base, name, &info)
	}
	if err != nil {
		return nil, err
	}
	if !isSame {
		e.stamp = p.barrier.Stamp(now)
	}
	if kind != unix.S_IFDIR && info.Nlink > 1 {
		p.linked[now.ID] = name
	}
	return e, nil
}

func (p *pass) create(dir int, base, name string, info *unix.Stat_t) error {
	s := step{Verb: create, Path: []byte(name), Mode: info.Mode, Device: info.Rdev}
	if info.Mode&unix.S_IFMT == unix.S_IFLNK {
		size, err := unix.Readlinkat(dir, base, p.buffer)
		if err != nil {
			return err
		}
		s.Target = p.buffer[:size]
	}
	return p.send(s)
}

func (p *pass) finish(dir int, base, name string, info *unix.Stat_t) error {
	xattrs, err := XattrsAt(dir, base, p.buffer)
	if err != nil {
		return err
	}
	return p.send(step{Verb: finish, Path: []byte(name), Mode: info.Mode, UID: info.Uid, GID: info.Gid, Size: info.Size, Modified: info.Mtim, Xattrs: xattrs})
}

func openAt(dir int, base string, flags int) (*os.File, error) {
	fd, err := unix.Openat(dir, base, flags|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), base), nil
}

func (p *pass) sendChildren(ctx context.Context, parent int, base, name string, e *entry, device uint64) error {
	dir, err := openAt(parent, base, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // it was only read
	if err := p.sync(dir, device); err != nil {
		return err
	}
	bases, err := dir.Readdirnames(-1)
	if err != nil {
		return err
	}
	slices.Sort(bases) // the same hard link comes first in each pass
	children := make(map[string]*entry, len(bases))
	for gone, had := range e.children {
		if p.isKept(path.Join(name, gone), had) {
			children[gone] = had
			continue
		}
		if _, exists := slices.BinarySearch(bases, gone); exists {
			continue
		}
		if err := p.send(step{Verb: remove, Path: []byte(path.Join(name, gone))}); err != nil {
			return err
		}
	}
	for _, child := range bases {
		if p.isKept(path.Join(name, child), e.children[child]) {
			continue
		}
		children[child], err = p.visit(ctx, int(dir.Fd()), child, path.Join(name, child), e.children[child])
		if err != nil {
			return err
		}
	}
	e.children = children
	return nil
}

// sendBlocks returns the size that the receiver's file must have.
func (p *pass) sendBlocks(ctx context.Context, dir int, base, name string, e *entry, expected filechange.Version) (size int64, err error) {
	file, err := openAt(dir, base, unix.O_RDONLY|unix.O_NONBLOCK)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // it was only read
	var info unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &info); err != nil {
		return 0, err
	}
	if filechange.VersionOf(&info).ID != expected.ID || info.Mode&unix.S_IFMT != unix.S_IFREG {
		return 0, errChanged
	}
	if err := p.sync(file, expected.Device); err != nil { // it may be the top, or a mount
		return 0, err
	}
	// A write sets the change time only as it begins, however long it takes. This waits for the lock that it holds.
	_, _ = file.Seek(0, unix.SEEK_DATA) // it fails for a file without data
	old := e.blocks
	e.blocks = nil
	for size < expected.Size && size%blockSize == 0 && ctx.Err() == nil {
		n, err := file.ReadAt(p.buffer[:min(blockSize, expected.Size-size)], size)
		if err != nil && err != io.EOF {
			return 0, err
		}
		if n == 0 {
			break
		}
		block, number := p.buffer[:n], len(e.blocks)
		e.blocks = append(e.blocks, maphash.Bytes(p.seed, block))
		isThere := number < len(old) && old[number] == e.blocks[number]
		isHole := number >= len(old) && bytes.Equal(block, p.zeros[:n])
		if !isThere && !isHole {
			if err := p.sendBlock(name, size, block); err != nil {
				return 0, err
			}
		}
		size += int64(n)
	}
	if err := unix.Fstat(int(file.Fd()), &info); err != nil {
		return 0, err
	}
	if p.isLast && filechange.VersionOf(&info) != expected {
		return 0, errChanged
	}
	return size, context.Cause(ctx)
}

func (p *pass) sendBlock(name string, offset int64, block []byte) error {
	if err := p.send(step{Verb: write, Path: []byte(name), Offset: offset, Size: int64(len(block))}); err != nil {
		return err
	}
	_, err := p.out.Write(block)
	return err
}

// Usage returns about how much space a copy of a tree takes. It leaves out what it cannot read.
func Usage(top string) int64 { return UsageWithout(top, nil) }

// Count returns how many names of regular files a tree has. It leaves out what it cannot read.
func Count(top string) (files int) {
	_ = filepath.WalkDir(top, func(_ string, file fs.DirEntry, err error) error { // it returns no error
		if err == nil && file.Type().IsRegular() {
			files++
		}
		return nil
	})
	return files
}

// UsageWithout is Usage for a source that has got skips through LeaveOut. Nil skips nothing.
func UsageWithout(top string, skips func(name string, isDir bool) bool) (total int64) {
	counted := map[filechange.ID]bool{}
	_ = filepath.WalkDir(top, func(name string, file fs.DirEntry, _ error) error { // a copy reports what fails
		if name == top+"/"+LostAndFound && IsMountPoint(top) {
			return fs.SkipDir
		}
		relative, _ := filepath.Rel(top, name) // name is below top
		isSkipped := name != top && skips != nil && skips(relative, file.IsDir())
		if isSkipped && file.IsDir() {
			return fs.SkipDir
		}
		if isSkipped {
			return nil
		}
		var info unix.Stat_t
		if unix.Lstat(name, &info) != nil || counted[filechange.VersionOf(&info).ID] {
			return nil
		}
		if info.Nlink > 1 {
			counted[filechange.VersionOf(&info).ID] = true
		}
		total += info.Blocks * 512
		return nil
	})
	return total
}
