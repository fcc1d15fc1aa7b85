package filecopy

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// finish gives a copy the owner, mode, attributes and times that it shall have, in the
// order in which one does not undo the other.
func (c *Copier) finish(f *tree.File, stat *unix.Stat_t, to string, made bool) error {
	isLink := f.Kind() == unix.S_IFLNK
	mode := stat.Mode & filemode.Permissions
	if c.Keep.Owner {
		err := unix.Lchown(to, int(stat.Uid), int(stat.Gid))
		if errors.Is(err, unix.EPERM) {
			// Only root gives files away. Who else copies one does not lend their rights to it.
			mode &^= unix.S_ISUID | unix.S_ISGID
			unix.Lchown(to, -1, int(stat.Gid))
		} else if err != nil {
			return fmt.Errorf("cannot change the owner of %s: %w", to, err)
		}
	}
	switch {
	case isLink:
	case c.Keep.Mode:
		if err := unix.Chmod(to, mode); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	case made && (f.Kind() == unix.S_IFDIR || c.Keep.Owner):
		if err := unix.Chmod(to, mode&0o777&^c.umask); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	}
	if c.Keep.Mode || c.Keep.Attributes {
		if err := c.attributes(f, to); err != nil {
			return fmt.Errorf("cannot copy the attributes of %s to %s: %w", f.Path, to, err)
		}
	}
	if c.Keep.Times {
		times := []unix.Timespec{stat.Atim, stat.Mtim}
		if err := unix.UtimesNanoAt(unix.AT_FDCWD, to, times, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return fmt.Errorf("cannot set the times of %s: %w", to, err)
		}
	}
	return nil
}

// attributes copies access control lists, which belong to the mode, and the others if
// they are wanted. File systems that have none are no failure.
func (c *Copier) attributes(f *tree.File, to string) error {
	from := fmt.Sprintf("/proc/self/fd/%d/%s", f.Dir, f.Name)
	if f.Dir == unix.AT_FDCWD {
		from = f.Name
	}
	list, get, set := unix.Llistxattr, unix.Lgetxattr, unix.Lsetxattr
	if f.Kind() != unix.S_IFLNK {
		list, get = unix.Listxattr, unix.Getxattr
	}
	n, err := list(from, nil) // most files have none
	if err != nil || n == 0 {
		return tolerated(err)
	}
	n, err = list(from, c.buffer)
	if err != nil {
		return tolerated(err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(c.buffer[:n]), "\x00"), "\x00") {
		isList := strings.HasPrefix(name, "system.posix_acl_")
		if name == "" || isList && !c.Keep.Mode || !isList && !c.Keep.Attributes {
			continue
		}
		n, err := get(from, name, c.buffer)
		if err == nil {
			err = set(to, name, c.buffer[:n], 0)
		}
		if err := tolerated(err); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func tolerated(err error) error {
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return err
}
