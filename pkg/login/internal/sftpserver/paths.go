package sftpserver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/realpath"
)

// This file has the requests that name a file. Most are one system call.

// locate does not clean the path: after a symbolic link, ".." is the parent of the link's target.
func (s *server) locate(path string) string {
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return s.dir + "/" + path
}

func remove(r request) error   { return unix.Unlink(r.path) }
func mkdir(r request) error    { return unix.Mkdir(r.path, r.attributes.modeOr(0o777)) }
func rmdir(r request) error    { return unix.Rmdir(r.path) }
func symlink(r request) error  { return unix.Symlink(r.text, r.path) }
func hardlink(r request) error { return unix.Link(r.path, r.second) }
func replace(r request) error  { return unix.Rename(r.path, r.second) }

// rename replaces nothing.
func rename(r request) error {
	err := unix.Renameat2(unix.AT_FDCWD, r.path, unix.AT_FDCWD, r.second, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) { // NFS lacks that flag, but the kernel has looked for the target first
		return replace(r)
	}
	return err
}

func (s *server) readlink(r request) (response, error) {
	target, err := os.Readlink(r.path)
	return name(target), err
}

func (s *server) realpath(r request) (response, error) {
	must := realpath.ExistDirectory
	if strings.HasSuffix(r.path, "/") { // the response has no slash, so scp would take a missing directory for the name of its file
		must = realpath.ExistAll
	}
	resolved, err := realpath.Resolve(cmp.Or(r.path, s.dir), must)
	return name(resolved), err
}

// expand is realpath with a tilde. As in OpenSSH, one without a name is the directory that the session starts in.
func (s *server) expand(r request) (response, error) {
	first, rest, _ := strings.Cut(r.text, "/")
	login, hasTilde := strings.CutPrefix(first, "~")
	switch {
	case !hasTilde:
		r.path = s.locate(r.text)
	case login == "":
		r.path = s.dir + "/" + rest
	default:
		user, err := s.accounts().Find(login)
		if err != nil {
			return response{}, fmt.Errorf("the user %.40q: %w", login, fs.ErrNotExist)
		}
		r.path = user.Home + "/" + rest
	}
	return s.realpath(r)
}

func (s *server) stat(r request) (response, error) {
	var info unix.Stat_t
	var err error
	if r.handle != nil {
		err = unix.Fstat(r.handle.fd(), &info)
	} else {
		err = unix.Stat(r.path, &info)
	}
	return response{typeAttributes, body{}.attributes(&info)}, err
}

func (s *server) lstat(r request) (response, error) {
	var info unix.Stat_t
	err := unix.Lstat(r.path, &info)
	return response{typeAttributes, body{}.attributes(&info)}, err
}

func (s *server) statvfs(r request) (response, error) {
	var info unix.Statfs_t
	var err error
	if r.handle != nil {
		err = unix.Fstatfs(r.handle.fd(), &info)
	} else {
		err = unix.Statfs(r.path, &info)
	}
	id := uint64(uint32(info.Fsid.Val[0])) | uint64(uint32(info.Fsid.Val[1]))<<32
	b := body{}.uint64(uint64(info.Bsize)).uint64(uint64(info.Frsize))
	b = b.uint64(info.Blocks).uint64(info.Bfree).uint64(info.Bavail)
	b = b.uint64(info.Files).uint64(info.Ffree).uint64(info.Ffree)
	b = b.uint64(id).uint64(uint64(info.Flags & (unix.ST_RDONLY | unix.ST_NOSUID))).uint64(uint64(info.Namelen))
	return response{typeExtendedReply, b}, err
}

// setters change the attributes of one file.
type setters struct {
	size  func(int64) error
	owner func(uid, gid int) error
	mode  func(uint32) error
	times func([]unix.Timespec) error
}

// apply sets all that it can. The owner comes last, as in OpenSSH, so a file that is given away loses its setuid bit.
func (a attributes) apply(set setters) (failed error) {
	if a.has(hasSize) {
		failed = set.size(int64(a.size))
	}
	if a.has(hasMode) {
		failed = errors.Join(failed, set.mode(a.mode))
	}
	if a.has(hasTimes) {
		failed = errors.Join(failed, set.times([]unix.Timespec{{Sec: int64(a.accessed)}, {Sec: int64(a.modified)}}))
	}
	if a.has(hasOwner) {
		failed = errors.Join(failed, set.owner(int(a.uid), int(a.gid)))
	}
	return failed
}

func setstat(r request) error { return r.attributes.apply(settersOf(r.path, 0)) }

func lsetstat(r request) error {
	if r.attributes.has(hasSize) {
		return errMalformed
	}
	return r.attributes.apply(settersOf(r.path, unix.AT_SYMLINK_NOFOLLOW))
}

func settersOf(path string, flags int) setters {
	return setters{
		size:  func(size int64) error { return unix.Truncate(path, size) },
		owner: func(uid, gid int) error { return unix.Fchownat(unix.AT_FDCWD, path, uid, gid, flags) },
		mode:  func(mode uint32) error { return unix.Fchmodat(unix.AT_FDCWD, path, mode, flags) },
		times: func(times []unix.Timespec) error { return unix.UtimesNanoAt(unix.AT_FDCWD, path, times, flags) },
	}
}
