package frozen

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/filechange"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

// LinkAttribute is an extended attribute that a view adds to each regular file with a hard link outside the view. Its value is
// the same in all views of the file, so that a restore can join them again. No container can set an attribute trusted.*.
const LinkAttribute = "trusted.corebox.inode"

// markLinks also drops the attribute that a file has from a restore which has not removed it.
func (v *View) markLinks() {
	names := map[filechange.ID]uint32{}
	v.top.walk(func(n *node) bool {
		if n.isRegular() && n.links > 1 {
			names[n.ID]++
		}
		return true
	})
	v.top.walk(func(n *node) bool {
		if n.rare != nil {
			n.rare.xattrs = slices.DeleteFunc(n.rare.xattrs, func(x treecopy.Xattr) bool { return string(x.Name) == LinkAttribute })
		}
		if inside := names[n.ID]; inside == 0 || inside >= n.links {
			return true
		}
		if n.rare == nil {
			n.rare = &rare{}
		}
		n.rare.xattrs = append(n.rare.xattrs, treecopy.Xattr{Name: []byte(LinkAttribute), Value: fmt.Appendf(nil, "%d:%d", n.Device, n.Inode)})
		return true
	})
}
