package composefile

import (
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Most files of a project belong to whoever has checked it out. That ID means nothing on a node, differs
// between operators, and would lock out a container's root that has dropped its capabilities. So such a
// file becomes root's, with its plainMode. Other files keep their owner and mode, as with `docker compose up`.
// So does a file that some users may read and others may not, because only its own IDs say who those are.

// isForSome reports whether more users than its owner have rights to a file, and not everybody may read it.
func isForSome(mode fs.FileMode) bool {
	return mode.Type() != fs.ModeSymlink && mode&0o077 != 0 && !project.IsReadableByAll(mode)
}

// ownerOf returns root on Windows.
func ownerOf(info fs.FileInfo) (uid, gid int) {
	stat, hasOwner := info.Sys().(*hostfile.Stat)
	if !hasOwner {
		return 0, 0
	}
	return int(stat.Uid), int(stat.Gid)
}

// takeOwner takes a file's path on this host and on the nodes, and its mode on this host.
func (d *draft) takeOwner(source, name string, mode fs.FileMode, info fs.FileInfo, isData bool) error {
	checkout, err := os.Stat(d.project.WorkingDir)
	if err != nil {
		return err
	}
	uid, gid := ownerOf(info)
	checkoutUID, checkoutGID := ownerOf(checkout)
	user, _, _ := strings.Cut(d.config.User, ":")
	isRoots := uid == 0 && gid == 0
	isUsers := uid != 0 && user == strconv.Itoa(uid)
	wasChosen := isUsers || uid != checkoutUID || gid != checkoutGID
	switch {
	case isForSome(mode) && (isRoots || !isData):
		d.keepReaders(source, name, mode, info)
	case !isRoots && (wasChosen || isData): // the image's own user may have to write the data
		d.Owners[name] = project.Owner{UID: uid, GID: gid, Perm: mode.Perm(), Initial: !wasChosen}
	case mode&0o077 == 0 && mode.Type() != fs.ModeSymlink && uid != 0 && !isRoot(d.config.User): // without a user, its image may name a user
		const format = "service %s: on the nodes %s belongs to root and has mode %04o, so no other user can read it; if the service needs that, give it 'user: \"%d\"', or run 'chmod a+rX' on it"
		d.warnOnce(format, d.Name, source, plainMode(mode).Perm(), uid)
	}
	return nil
}

// keepReaders gives a file the owner, the group and the mode that it has on this host.
func (d *draft) keepReaders(source, name string, mode fs.FileMode, info fs.FileInfo) {
	uid, gid := ownerOf(info)
	d.Owners[name] = project.Owner{UID: uid, GID: gid, Perm: mode.Perm()}
	user, group, _ := strings.Cut(d.config.User, ":")
	isInGroup := mode&0o040 != 0 && slices.Contains(append([]string{group}, d.config.GroupAdd...), strconv.Itoa(gid))
	if user != "" && !isRoot(user) && user != strconv.Itoa(uid) && !isInGroup {
		const format = "service %s: %s has mode %04o and belongs to %d:%d, so the user %s may be unable to read it; if the service needs that, run 'chmod a+rX' on it"
		d.warnOnce(format, d.Name, source, mode.Perm(), uid, gid, user)
	}
}

// warnOnce names only a service's first file of a kind, because a umask makes thousands alike.
func (d *draft) warnOnce(format string, args ...any) {
	if !d.warned[format] {
		d.warned[format] = true
		d.warnf(format, args...)
	}
}

// isRoot takes USER[:GROUP].
func isRoot(user string) bool {
	name, _, _ := strings.Cut(user, ":")
	return name == "0" || name == "root"
}
