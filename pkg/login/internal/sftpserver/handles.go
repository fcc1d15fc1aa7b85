package sftpserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/filemode"
)

// This file has the requests for open files and directories. They use the descriptor, because the name may lead elsewhere by now.

type handle struct {
	*os.File
	id        string
	appends   bool
	hasListed bool // a directory's first entries have been sent
}

func (h *handle) fd() int { return int(h.Fd()) }

// The flags of the request open.
const openReads, openWrites, openAppends, openCreates, openTruncates, openIsExclusive = 1, 2, 4, 8, 16, 32

func (s *server) open(r request) (response, error) {
	flags := unix.O_RDONLY
	switch r.number & (openReads | openWrites) {
	case openReads | openWrites:
		flags = unix.O_RDWR
	case openWrites:
		flags = unix.O_WRONLY
	}
	for bit, flag := range map[uint32]int{openAppends: unix.O_APPEND, openCreates: unix.O_CREAT, openTruncates: unix.O_TRUNC, openIsExclusive: unix.O_EXCL} {
		if r.number&bit != 0 {
			flags |= flag
		}
	}
	if s.ReadOnly && r.number&(openWrites|openCreates|openTruncates) != 0 {
		return response{}, fs.ErrPermission
	}
	return s.newHandle(r.path, flags, r.attributes.modeOr(0o666))
}

func (s *server) opendir(r request) (response, error) {
	return s.newHandle(r.path, unix.O_RDONLY|unix.O_DIRECTORY, 0)
}

func (s *server) newHandle(path string, flags int, mode uint32) (response, error) {
	fd, err := unix.Open(path, flags|unix.O_CLOEXEC|unix.O_NOCTTY, mode)
	if err != nil {
		return response{}, err
	}
	s.opened++
	h := &handle{File: os.NewFile(uintptr(fd), path), id: strconv.Itoa(s.opened), appends: flags&unix.O_APPEND != 0}
	s.handles[h.id] = h
	return response{typeHandle, body{}.string(h.id)}, nil
}

func (s *server) close(r request) (response, error) {
	delete(s.handles, r.handle.id)
	return response{}, r.handle.Close()
}

func (s *server) read(r request) (response, error) {
	const lengthSize = 4
	n, err := r.handle.ReadAt(s.data[lengthSize:][:min(r.number, maxData)], int64(r.offset))
	if n == 0 && err != nil {
		return response{}, err
	}
	binary.BigEndian.PutUint32(s.data, uint32(n))
	return response{typeData, s.data[:lengthSize+n]}, nil
}

func write(r request) error {
	if !r.handle.appends { // otherwise the client's offset may be 0
		if _, err := r.handle.WriteAt(r.data, int64(r.offset)); !errors.Is(err, unix.ESPIPE) {
			return err
		}
	}
	_, err := r.handle.Write(r.data)
	return err
}

func fsync(r request) error { return r.handle.Sync() }

func fsetstat(r request) error {
	fd := r.handle.fd()
	return r.attributes.apply(setters{
		size:  func(size int64) error { return unix.Ftruncate(fd, size) },
		owner: func(uid, gid int) error { return unix.Fchown(fd, uid, gid) },
		mode:  func(mode uint32) error { return unix.Fchmod(fd, mode) },
		times: func(times []unix.Timespec) error { return unix.UtimesNanoAt(fd, "", times, unix.AT_EMPTY_PATH) },
	})
}

func (s *server) readdir(r request) (response, error) {
	const batch = 100 // so that the longest names fit into a packet
	var entries body
	var count uint32
	for count == 0 {
		names, err := r.handle.Readdirnames(batch)
		if !r.handle.hasListed && (err == nil || err == io.EOF) {
			names = append(r.handle.dots(), names...)
			r.handle.hasListed = true
		}
		if len(names) == 0 {
			return response{}, err // io.EOF at the end
		}
		for _, name := range names {
			var info unix.Stat_t
			err := unix.Fstatat(r.handle.fd(), name, &info, unix.AT_SYMLINK_NOFOLLOW)
			if errors.Is(err, fs.ErrNotExist) { // it has just been removed
				continue
			} else if err != nil { // a mirror would take a shorter list for deletions
				return response{}, err
			}
			entries = entries.string(name).string(longName(name, &info, s.accounts(), time.Now())).attributes(&info)
			count++
		}
	}
	return response{typeName, append(body{}.uint32(count), entries...)}, nil
}

// dots returns the entries that Readdirnames leaves out. Without them, some clients take an empty directory for an error.
func (h *handle) dots() []string {
	var info unix.Stat_t
	if unix.Fstatat(h.fd(), "..", &info, 0) != nil { // the directory can be read, but not searched
		return nil
	}
	return []string{".", ".."}
}

// longName is a line of ls -l, which some clients parse.
func longName(name string, info *unix.Stat_t, accounts *account.Database, now time.Time) string {
	owner, group := fmt.Sprint(info.Uid), fmt.Sprint(info.Gid)
	if user, err := accounts.FindUID(info.Uid); err == nil {
		owner = user.Name
	}
	if i := slices.IndexFunc(accounts.Groups, func(g account.Group) bool { return g.GID == info.Gid }); i >= 0 {
		group = accounts.Groups[i].Name
	}
	modified, layout := time.Unix(info.Mtim.Sec, 0), "Jan _2 15:04"
	if modified.After(now) || modified.Before(now.AddDate(0, -6, 0)) {
		layout = "Jan _2  2006"
	}
	return fmt.Sprintf("%s %4d %-8s %-8s %8d %s %s", filemode.String(info.Mode), info.Nlink, owner, group, info.Size, modified.Format(layout), name)
}
