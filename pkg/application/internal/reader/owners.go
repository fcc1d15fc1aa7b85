package reader

import (
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/app/project"
	"github.com/corebox-os/corebox/pkg/internal/hostfile"
)

// Most files of a project belong to whoever has checked it out. That ID means nothing on a node, differs
// between operators, and would lock out a container's root that has dropped its capabilities. So such a
// file becomes root's, with its plainMode. Other files keep their owner and mode, as with `docker compose up`.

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
	travels := wasChosen || isData // the image's own user may have to write the data
	if isRoots || !travels {
		d.warnOfReaders(source, mode, info)
		return nil
	}
	d.owners[name] = project.Owner{UID: uid, GID: gid, Perm: mode.Perm(), Initial: !wasChosen}
	return nil
}

// warnOfReaders warns where becoming root's changes who can read a file.
func (d *draft) warnOfReaders(name string, mode fs.FileMode, info fs.FileInfo) {
	plain := plainMode(mode)
	wasPublic, isPublic := mode&0o004 != 0, plain&0o004 != 0
	uid, _ := ownerOf(info)
	switch {
	case mode.Type() == fs.ModeSymlink:
	case isPublic && !wasPublic:
		d.warnOnce("service %s: %s has mode %04o, and on the nodes %04o, so every user of the container can read it", d.Name, name, mode.Perm(), plain.Perm())
	case !isPublic && uid != 0 && !isRoot(d.config.User): // without a user, its image may name a user
		d.warnOnce("service %s: on the nodes %s belongs to root and has mode %04o, so no other user can read it; if the service needs that, give it 'user: \"%d\"', or make the file a secret", d.Name, name, plain.Perm(), uid)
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
