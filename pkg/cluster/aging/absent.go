//go:build !client

package aging

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/disk/mount"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// absentDisks returns a pending finding for each mount point that is configured, and has no writable disk now. So a warning
// about that disk stays open until it is back, or has left the configuration.
func absentDisks(root local.Root, mounts []mountinfo.Mount) (all []finding.Finding) {
	for _, point := range configuredPoints(root) {
		path, err := filepath.EvalSymlinks(root.Path(point)) // /srv leads into /var
		isMounted := slices.ContainsFunc(mounts, func(m mountinfo.Mount) bool { return m.Path == path && strings.HasPrefix(m.Options, "rw") })
		if err == nil && !isMounted {
			all = append(all, finding.Finding{Kind: finding.Disk, Subject: finding.Subject{Name: path}, Severity: finding.Pending, Cause: "it is not mounted for writing"})
		}
	}
	return finding.Limit(all, "mount points", "%d more are not mounted for writing")
}

// configuredPoints returns those of /etc/fstab and of the enabled mount units. It leaves out what it cannot read.
func configuredPoints(root local.Root) (points []string) {
	table, _ := os.ReadFile(root.Path("/etc/fstab"))
	for _, entry := range mount.ParseTable(string(table)) {
		points = append(points, entry.Target)
	}
	units, _ := filepath.Glob(root.Path("/etc/systemd/system/*/*.mount")) // the links in .wants and .requires
	for _, unit := range units {
		text, _ := os.ReadFile(unit)
		for line := range strings.Lines(string(text)) {
			if point, is := strings.CutPrefix(strings.TrimSpace(line), "Where="); is {
				points = append(points, point)
			}
		}
	}
	return points
}
