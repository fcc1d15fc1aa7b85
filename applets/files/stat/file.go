package stat

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/base/realpath"
	"github.com/corebox-os/corebox/pkg/base/strftime"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

type file struct {
	unix.Statx_t
	name, target string
	names        *owner.Names
}

func fileOf(name string, follow bool, names *owner.Names) (*file, error) {
	f := &file{name: name, names: names}
	flags, path := unix.AT_SYMLINK_NOFOLLOW, name
	switch {
	case name == "-":
		flags, path = 0, "/proc/self/fd/0"
	case follow:
		flags = 0
	}
	if err := unix.Statx(unix.AT_FDCWD, path, flags, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &f.Statx_t); err != nil {
		return nil, err
	}
	if f.Mode&unix.S_IFMT == unix.S_IFLNK {
		target, err := os.Readlink(name)
		if err != nil {
			return nil, err
		}
		f.target = target
	}
	return f, nil
}

func (f *file) format() string {
	first := f.name
	if f.target != "" {
		first += " -> " + f.target
	}
	device := ""
	if kind := f.Mode & unix.S_IFMT; kind == unix.S_IFBLK || kind == unix.S_IFCHR {
		device = "     Device type: %Hr,%Lr"
	}
	return "  File: " + strings.ReplaceAll(first, "%", "%%") + `
  Size: %-10s	Blocks: %-10b IO Block: %-6o %F
Device: %Hd,%Ld	Inode: %-10i  Links: %h` + device + `
Access: (%04a/%10A)  Uid: (%5u/%8U)   Gid: (%5g/%8G)
Access: %x
Modify: %y
Change: %z
 Birth: %w
`
}

func (f *file) terse() string {
	return "%n %s %b %f %u %g %D %i %h %t %T %X %Y %Z %W %o\n"
}

func (f *file) value(directive string) any {
	switch directive {
	case "a":
		return octal(f.Mode & filemode.Permissions)
	case "A":
		return filemode.String(uint32(f.Mode))
	case "b":
		return f.Blocks
	case "B":
		return uint64(512)
	case "d":
		return unix.Mkdev(f.Dev_major, f.Dev_minor)
	case "D":
		return hex(unix.Mkdev(f.Dev_major, f.Dev_minor))
	case "Hd":
		return uint64(f.Dev_major)
	case "Ld":
		return uint64(f.Dev_minor)
	case "f":
		return hex(f.Mode)
	case "F":
		if f.Mode&unix.S_IFMT == unix.S_IFREG && f.Size == 0 {
			return "regular empty file"
		}
		return tree.KindName(uint32(f.Mode))
	case "g":
		return uint64(f.Gid)
	case "G":
		return known(f.names.Group(f.Gid), f.Gid)
	case "h":
		return uint64(f.Nlink)
	case "i":
		return f.Ino
	case "m":
		return f.mountPoint()
	case "n":
		return f.name
	case "N":
		if f.target != "" {
			return quote.Always(f.name) + " -> " + quote.Always(f.target)
		}
		return quote.Always(f.name)
	case "o":
		return uint64(f.Blksize)
	case "r":
		return unix.Mkdev(f.Rdev_major, f.Rdev_minor)
	case "R":
		return hex(unix.Mkdev(f.Rdev_major, f.Rdev_minor))
	case "t":
		return hex(f.Rdev_major)
	case "T":
		return hex(f.Rdev_minor)
	case "Hr":
		return uint64(f.Rdev_major)
	case "Lr":
		return uint64(f.Rdev_minor)
	case "s":
		return f.Size
	case "u":
		return uint64(f.Uid)
	case "U":
		return known(f.names.User(f.Uid), f.Uid)
	}
	return f.moment(directive)
}

func known(name string, id uint32) string {
	if name == strconv.FormatUint(uint64(id), 10) {
		return "UNKNOWN"
	}
	return name
}

func (f *file) moment(directive string) any {
	stamps := map[string]unix.StatxTimestamp{"w": f.Btime, "x": f.Atime, "y": f.Mtime, "z": f.Ctime}
	stamp, ok := stamps[strings.ToLower(directive)]
	if !ok {
		return nil
	}
	at := time.Unix(stamp.Sec, int64(stamp.Nsec))
	if directive[0] < 'a' {
		return at
	}
	if directive == "w" && f.Mask&unix.STATX_BTIME == 0 {
		return "-"
	}
	return strftime.Format("%F %T.%N %z", at)
}

// mountPoint is the highest directory above the file on the same device.
func (f *file) mountPoint() string {
	path, err := realpath.Resolve(f.name, realpath.ExistAll)
	if err != nil {
		return "?"
	}
	for path != "/" {
		var above unix.Stat_t
		if err := unix.Stat(filepath.Dir(path), &above); err != nil || above.Dev != unix.Mkdev(f.Dev_major, f.Dev_minor) {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}
