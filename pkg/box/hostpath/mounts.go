package hostpath

import (
	"fmt"
	"os"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// Points are the mount points of a node.
type Points []string

// MountPoints leaves out the file systems in memory. It reads those of PID 1, because a unit's sandbox adds others.
func MountPoints() (Points, error) {
	file, err := os.Open("/proc/1/mountinfo")
	if err != nil {
		return nil, fmt.Errorf("cannot list the mounts: %w", err)
	}
	defer func() { _ = file.Close() }() // it was only read
	mounts, err := mountinfo.GetMountsFromReader(file, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot list the mounts: %w", err)
	}
	var points Points
	for _, m := range mounts {
		if m.FSType != "tmpfs" {
			points = append(points, m.Mountpoint)
		}
	}
	return points, nil
}

// Of returns the innermost mount point that has a path in it. The path need not exist, and has no symbolic links.
func (all Points) Of(name string) string {
	innermost := "/"
	for _, point := range all {
		if strings.HasPrefix(name+"/", point+"/") && len(point) > len(innermost) {
			innermost = point
		}
	}
	return innermost
}
