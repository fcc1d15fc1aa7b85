package filecopy

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

// A pair changes a copy, and reads the extended attributes of its original.
type pair interface {
	chown(uid, gid int) error
	chmod(mode uint32) error
	setTimes(times []unix.Timespec) error
	listAttributes(names []byte) (int, error)
	copyAttribute(name string, buffer []byte) error
}

// finish gives a copy the owner, mode, attributes and times that it shall have, in the
// order in which one does not undo the other.
func (c *Copier) finish(p pair, f *tree.File, stat *unix.Stat_t, to string, made bool) error {
	isLink := f.Kind() == unix.S_IFLNK
	mode := stat.Mode & filemode.Permissions
	if c.Keep.Owner {
		err := p.chown(int(stat.Uid), int(stat.Gid))
		if errors.Is(err, unix.EPERM) {
			// Only root gives files away. Who else copies one does not lend their rights to it.
			mode &^= unix.S_ISUID | unix.S_ISGID
			_ = p.chown(-1, int(stat.Gid)) // works for a member of the group
		} else if err != nil {
			return fmt.Errorf("cannot change the owner of %s: %w", to, err)
		}
	}
	switch {
	case isLink:
	case c.Keep.Mode:
		if err := p.chmod(mode); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	case made && (f.Kind() == unix.S_IFDIR || c.Keep.Owner):
		if err := p.chmod(mode & 0o777 &^ c.umask); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	}
	if c.Keep.Mode || c.Keep.Attributes {
		if err := c.attributes(p); err != nil {
			return fmt.Errorf("cannot copy the attributes of %s to %s: %w", f.Path, to, err)
		}
	}
	if c.Keep.Times {
		if err := p.setTimes([]unix.Timespec{stat.Atim, stat.Mtim}); err != nil {
			return fmt.Errorf("cannot set the times of %s: %w", to, err)
		}
	}
	return nil
}

// attributes copies access control lists, which belong to the mode, and the others if
// they are wanted. File systems that have none are no failure.
func (c *Copier) attributes(p pair) error {
	n, err := p.listAttributes(nil) // most files have none
	if err != nil || n == 0 {
		return tolerated(err)
	}
	n, err = p.listAttributes(c.buffer)
	if err != nil {
		return tolerated(err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(c.buffer[:n]), "\x00"), "\x00") {
		isList := strings.HasPrefix(name, "system.posix_acl_")
		if name == "" || isList && !c.Keep.Mode || !isList && !c.Keep.Attributes {
			continue
		}
		if err := tolerated(p.copyAttribute(name, c.buffer)); err != nil {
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
