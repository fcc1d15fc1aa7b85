package filecopy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/tools/tree"
)

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

// A pair changes a copy, and reads the extended attributes of its original.
type pair interface {
	chown(uid, gid int) error
	chmod(mode uint32) error
	setTimes(times []unix.Timespec) error
	listAttributes(names []byte) (int, error)
	copyAttribute(name string, buffer []byte) error
	removeAttribute(name string) error
}

// finish gives a copy the owner, attributes, mode and times that it shall have, in the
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
	if c.Keep.Mode || c.Keep.Attributes {
		if err := c.attributes(p, f.Kind()); err != nil {
			return fmt.Errorf("cannot copy the attributes of %s to %s: %w", f.Path, to, err)
		}
	}
	switch {
	case isLink:
	case c.Keep.Mode:
		if err := p.chmod(mode); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	case made && (f.Kind() == unix.S_IFDIR || c.Keep.Owner || c.Keep.Attributes):
		if err := p.chmod(mode & 0o777 &^ c.umask); err != nil {
			return fmt.Errorf("cannot set the mode of %s: %w", to, err)
		}
	}
	if c.Keep.Times {
		if err := p.setTimes([]unix.Timespec{stat.Atim, stat.Mtim}); err != nil {
			return fmt.Errorf("cannot set the times of %s: %w", to, err)
		}
	}
	return nil
}

// attributes copies the extended attributes that are wanted, and then the ACLs, which belong to the mode and may make
// the copy read-only. File systems that have none are no failure.
func (c *Copier) attributes(p pair, kind uint32) error {
	names, err := c.attributeNames(p)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !c.Keep.Attributes || name == accessACL || name == defaultACL {
			continue
		}
		if err := tolerated(p.copyAttribute(name, c.buffer)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if !c.Keep.Mode || kind == unix.S_IFLNK {
		return nil
	}
	copyACL := func(name string) error {
		if slices.Contains(names, name) {
			return tolerated(p.copyAttribute(name, c.buffer))
		}
		return tolerated(p.removeAttribute(name)) // the copy may have had one, or inherited one from its directory
	}
	if err := copyACL(accessACL); err != nil || kind != unix.S_IFDIR {
		return err
	}
	return copyACL(defaultACL)
}

func (c *Copier) attributeNames(p pair) ([]string, error) {
	n, err := p.listAttributes(nil) // most files have none
	if err != nil || n == 0 {
		return nil, tolerated(err)
	}
	n, err = p.listAttributes(c.buffer)
	if err != nil || n == 0 {
		return nil, tolerated(err)
	}
	return strings.Split(string(c.buffer[:n-1]), "\x00"), nil
}

func tolerated(err error) error {
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOSYS) {
		return nil
	}
	return err
}
