//go:build !client

// Package aging finds what will harm a node unless somebody acts, although it works now. noded
// publishes these warnings, and nodectl looks for itself on a node without a store.
package aging

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/mountinfo"
	"github.com/corebox-os/corebox/pkg/quote"
)

const (
	fullPercent   = 85
	urgentPercent = 95
	// ample is free space that needs no warning, however large the disk.
	ample = 100 << 30
	// maxDisks keeps the node's status small.
	maxDisks = 10
)

// Warnings returns those about the node's disks and its certificate, by topic. A text stays the
// same while its cause does.
func Warnings(root local.Root, now time.Time) map[string]string {
	warnings := map[string]string{}
	mounts, err := mountinfo.Self()
	if err != nil {
		warnings["disks"] = "cannot list the mounts: " + err.Error()
	}
	for _, m := range dataMounts(root, mounts) {
		var usage unix.Statfs_t
		if unix.Statfs(m.Path, &usage) != nil { // it is gone, or closed to this user
			continue
		}
		hasReserve := m.Path == root.Path("/var") && strings.Contains(m.SuperOptions, "prjquota")
		if text := filling(m.Path, usage, hasReserve); text != "" && len(warnings) < maxDisks {
			warnings["disk "+m.Path] = text
		}
	}
	if pair, err := root.Access(local.NodeFile).Certificate(); err == nil { // only root of a member has one
		state, _ := root.State() // noded reports a damaged one
		if text := expiring(pair.Leaf.NotAfter, state.CertLifetime, now); text != "" {
			warnings["certificate"] = text
		}
	}
	return warnings
}

// dataMounts returns STATE and each local data disk once. A network file system could block its caller.
func dataMounts(root local.Root, all []mountinfo.Mount) (mounts []mountinfo.Mount) {
	state := filepath.Clean(root.Path("/var"))
	for _, m := range all {
		isLocal := slices.Contains([]string{"ext4", "xfs", "btrfs", "zfs"}, m.Type)
		isDataDisk := isLocal && strings.HasPrefix(m.Path, state+"/") && strings.HasPrefix(m.Options, "rw")
		isKnown := slices.ContainsFunc(mounts, func(other mountinfo.Mount) bool { return other.Device == m.Device })
		if (m.Path == state || isDataDisk) && !isKnown {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

// filling counts as df does, except that the node's reserve on STATE is not free.
func filling(path string, usage unix.Statfs_t, hasReserve bool) string {
	block := uint64(usage.Bsize)
	used, free := (usage.Blocks-usage.Bfree)*block, usage.Bavail*block
	if hasReserve {
		free -= min(free, quota.ReserveSize(usage.Blocks*block))
	}
	for _, percent := range []uint64{urgentPercent, fullPercent} {
		switch {
		case free < ample && 100*used > percent*(used+free):
			return fmt.Sprintf("it is over %d%% full; see 'sudo du -xh -d 2 %s'", percent, quote.Needed(path))
		case 100*(usage.Files-usage.Ffree) > percent*usage.Files:
			return fmt.Sprintf("over %d%% of its inodes are in use; see 'df -i'", percent)
		}
	}
	return ""
}

// expiring allows for the renewal, which is due after half of a certificate's life.
func expiring(end time.Time, lifetime time.Duration, now time.Time) string {
	if end.Sub(now) > lifetime/4 {
		return ""
	}
	return "it was not renewed, and is valid only until " + end.UTC().Format(time.RFC3339) + "; see 'sudo journalctl -u noded'"
}
