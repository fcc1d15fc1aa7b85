package takeover

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

// This file decides whether the node will still have a directory of the old system.

// A place is where a directory is stored.
type place struct {
	Path   string // without links
	Mount  string // the mount point above it
	Device string // the kernel's name, if it is on a block device
	Exists bool
}

func (o order) keeps(ctx context.Context, old Login, dir string) error {
	f, err := old.survey(ctx, query{Needed: dir})
	if err != nil {
		return err
	}
	if f.Needed.Path == "" {
		return errors.New("a recovery needs an image of release 0.8.0 or later")
	}
	return o.checkNeeded(dir, f.Needed)
}

// checkNeeded fails unless the node will have a directory, with its content, under the same name.
func (o order) checkNeeded(dir string, p place) error {
	const later = "install with --no-cluster first, %s, and then repeat this command"
	at := slices.IndexFunc(o.Mounts, func(m carriedMount) bool { return m.Path == p.Mount })
	switch {
	case !p.Exists:
		return fmt.Errorf("it has no directory %s; copy the backups to a disk that stays, or mount theirs", dir)
	case o.erases(p.Device):
		return fmt.Errorf("%s is on a disk that would be erased; move the backups to another disk, or keep a copy elsewhere, "+later, dir, "copy them to the node")
	case at < 0:
		return fmt.Errorf("the node would not mount %s, which has %s; "+later, p.Mount, dir, "mount it on the node or copy the backups there")
	}
	onNode := path.Join(o.Mounts[at].Target, strings.TrimPrefix(p.Path, p.Mount))
	if onNode != path.Clean(dir) {
		return fmt.Errorf("the node would have %s as %s; install with --no-cluster first, and then repeat this command with --restore %[2]s", dir, onNode)
	}
	return nil
}
