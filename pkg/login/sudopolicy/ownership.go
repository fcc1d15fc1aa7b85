package sudopolicy

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/hostfile"
)

// checkOnlyRootChanges says why somebody other than root could make a path lead to other contents.
// It looks at each directory and link on the way, also on the way of a link's target.
func checkOnlyRootChanges(root fs.FS, name string) error {
	const maxLinks = 40 // as in the kernel
	dir, links := "/", 0
	for rest := strings.Split(name, "/"); len(rest) > 0; {
		at := path.Join(dir, rest[0])
		rest = rest[1:]
		info, err := fs.Lstat(root, path.Join(".", at))
		if err != nil {
			return err
		}
		owner, known := info.Sys().(*hostfile.Stat)
		isForeign := known && owner.Uid != 0
		isLink := info.Mode()&fs.ModeSymlink != 0
		isShared := !isLink && info.Mode()&0o022 != 0
		if isForeign || isShared {
			return fmt.Errorf("%s must belong to root and be writable by nobody else", at)
		}
		if !isLink {
			dir = at
			continue
		}
		links++
		if links > maxLinks {
			return syscall.ELOOP
		}
		target, err := fs.ReadLink(root, at[1:])
		if err != nil {
			return err
		}
		if path.IsAbs(target) {
			dir = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return nil
}
