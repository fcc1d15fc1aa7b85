//go:build !client

package provision

import (
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// coveredKeys returns a deletion for each file of SSH keys that a new mount among some changes would hide.
func (n *Node) coveredKeys(changes []change.Change) (deletions []change.Change) {
	for _, c := range changes {
		for _, point := range mountPointsIn(c.Path, c.New.Data) {
			inside, ok := plan.Resolve(n.after(nil), path.Join(point, "file")) // /home is a link
			dir := path.Dir(inside)
			if !ok || slices.Contains(mountPointsIn(c.Path, c.Old.Data), point) || n.hasMountAt(dir) {
				continue
			}
			for _, name := range keyFileNames(os.DirFS(n.Root)) {
				if strings.HasPrefix(name, dir+"/") {
					deletions = append(deletions, change.Change{Path: name})
				}
			}
		}
	}
	return deletions
}

// mountPointsIn reads fstab or a mount unit. Any other file has none.
func mountPointsIn(file string, text []byte) (points []string) {
	if isMountUnit(file) {
		return strings.Fields(systemdconf.Parse(text).Last("Mount", "Where"))
	}
	if file != "/etc/fstab" {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && !strings.HasPrefix(fields[0], "#") {
			points = append(points, fields[1])
		}
	}
	return points
}

func (n *Node) hasMountAt(dir string) bool {
	var stat unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, n.path(dir), 0, 0, &stat) == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}
