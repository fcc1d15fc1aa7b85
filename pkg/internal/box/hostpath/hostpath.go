// Package hostpath says where the source of a bind mount is on a node, whose root directory is
// read-only. boxd and the runner of Compose groups must agree on that. See docs/adr/0101-top-level-directories.md.
package hostpath

import (
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// TopLevel has the top-level directories that containers mount and the image lacks.
const TopLevel = "/var/toplevel"

// Timezone is the file in which Debian names its time zone. Many Compose files mount it, and a node has none.
const Timezone = "/etc/timezone"

// Resolve returns /var/toplevel/DATA/app for /DATA/app, if /DATA cannot be created. It takes an absolute path.
func Resolve(source string) string {
	top, _, _ := strings.Cut(path.Clean(source)[1:], "/")
	if top == "" || !IsReadOnly("/") {
		return source
	}
	if exists("/"+top) && !exists(path.Join(TopLevel, top)) { // a later image that adds it must not hide the data
		return source
	}
	return path.Join(TopLevel, source)
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// IsReadOnly reports whether a path is, or would be, on a read-only file system.
func IsReadOnly(name string) bool {
	var fs unix.Statfs_t
	for unix.Statfs(name, &fs) != nil && name != "/" {
		name = path.Dir(name)
	}
	return fs.Flags&unix.ST_RDONLY != 0
}
