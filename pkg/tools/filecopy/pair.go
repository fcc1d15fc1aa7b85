package filecopy

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// An openPair works on descriptors, which spares the kernel a walk of the path in each call.
type openPair struct {
	source, target int
	stat           unix.Stat_t // of the target
}

func (p *openPair) chown(uid, gid int) error {
	if uid == int(p.stat.Uid) && gid == int(p.stat.Gid) {
		return nil
	}
	return unix.Fchown(p.target, uid, gid)
}

func (p *openPair) chmod(mode uint32) error { return unix.Fchmod(p.target, mode) }

// setTimes is futimens(3), which package unix lacks.
func (p *openPair) setTimes(times []unix.Timespec) error {
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(p.target), 0, uintptr(unsafe.Pointer(&times[0])), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

func (p *openPair) listAttributes(names []byte) (int, error) { return unix.Flistxattr(p.source, names) }

func (p *openPair) copyAttribute(name string, buffer []byte) error {
	n, err := unix.Fgetxattr(p.source, name, buffer)
	if err != nil {
		return err
	}
	return unix.Fsetxattr(p.target, name, buffer[:n], 0)
}

func (p *openPair) removeAttribute(name string) error { return unix.Fremovexattr(p.target, name) }

// A namedPair is for directories, symlinks and special files, which are not opened.
type namedPair struct {
	from, to string
	isLink   bool
}

func pairByName(f *tree.File, to string) namedPair {
	p := namedPair{from: f.Path, to: to, isLink: f.Kind() == unix.S_IFLNK}
	if f.Dir != unix.AT_FDCWD && unix.Access("/proc/self/fd", unix.F_OK) == nil { // a chroot may lack it
		p.from = fmt.Sprintf("/proc/self/fd/%d/%s", f.Dir, f.Name)
	}
	return p
}

func (p namedPair) chown(uid, gid int) error { return unix.Lchown(p.to, uid, gid) }

func (p namedPair) chmod(mode uint32) error { return unix.Chmod(p.to, mode) }

func (p namedPair) setTimes(times []unix.Timespec) error {
	return unix.UtimesNanoAt(unix.AT_FDCWD, p.to, times, unix.AT_SYMLINK_NOFOLLOW)
}

func (p namedPair) listAttributes(names []byte) (int, error) {
	if p.isLink {
		return unix.Llistxattr(p.from, names)
	}
	return unix.Listxattr(p.from, names)
}

func (p namedPair) copyAttribute(name string, buffer []byte) error {
	get := unix.Getxattr
	if p.isLink {
		get = unix.Lgetxattr
	}
	n, err := get(p.from, name, buffer)
	if err != nil {
		return err
	}
	return unix.Lsetxattr(p.to, name, buffer[:n], 0)
}

func (p namedPair) removeAttribute(name string) error { return unix.Lremovexattr(p.to, name) }
