package reader

import (
	"io/fs"
	"strings"

	"github.com/corebox-os/corebox/pkg/internal/hostfile"
)

// On a node, a shipped file is root's and has its plainMode. This file warns where that changes who can
// use it. An owner cannot travel: nodes of release 0.4.0 know no field for it, and a service whose files
// differ is restarted.

// warnOfReaders takes a file's mode on this host.
func (d *draft) warnOfReaders(name string, mode fs.FileMode, info fs.FileInfo) {
	plain := plainMode(mode)
	wasPublic, isPublic := mode&0o004 != 0, plain&0o004 != 0
	switch {
	case mode.Type() == fs.ModeSymlink:
	case isPublic && !wasPublic:
		d.warnOnce("service %s: %s has mode %04o, and on the nodes %04o, so every user of the container can read it", d.Name, name, mode.Perm(), plain.Perm())
	case !isPublic && changesOwner(info) && !isRoot(d.config.User): // without a user, its image may have one
		d.warnOnce("service %s: on the nodes %s belongs to root and has mode %04o, so no other user can read it; if the service needs that, make it a secret or readable by all", d.Name, name, plain.Perm())
	}
}

// warnOfWriter takes the source of a mount in which the service keeps data.
func (d *draft) warnOfWriter(name string, info fs.FileInfo) {
	hasOtherUser := d.config.User != "" && !isRoot(d.config.User)
	if hasOtherUser && changesOwner(info) && plainMode(info.Mode())&0o002 == 0 {
		d.warnOnce("service %s: on the nodes %s belongs to root, so user %s cannot write to it; use a volume, or a directory with mode 0777", d.Name, name, d.config.User)
	}
}

// warnOnce names only a service's first file of a kind, because a umask makes thousands alike.
func (d *draft) warnOnce(format string, args ...any) {
	if !d.warned[format] {
		d.warned[format] = true
		d.warnf(format, args...)
	}
}

func changesOwner(info fs.FileInfo) bool {
	stat, hasOwner := info.Sys().(*hostfile.Stat)
	return hasOwner && stat.Uid != 0
}

// isRoot takes USER[:GROUP].
func isRoot(user string) bool {
	name, _, _ := strings.Cut(user, ":")
	return name == "0" || name == "root"
}
