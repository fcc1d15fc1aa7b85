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

	"github.com/corebox-os/corebox/pkg/base/mountinfo"
	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/disk/quota"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	fullPercent   = 85
	urgentPercent = 95
	// ample is free space that needs no warning, however large the disk.
	ample = 100 << 30
)

// Warnings returns those about the node's disks and its certificate.
func Warnings(root local.Root, now time.Time) (all []finding.Finding) {
	mounts, err := mountinfo.Self()
	if err != nil {
		all = append(all, finding.Finding{Kind: "disks", Cause: "cannot list the mounts: " + err.Error(), Hides: []finding.Scope{{Kind: finding.Disk}}})
	}
	for _, m := range dataMounts(root, mounts) {
		var usage unix.Statfs_t
		if unix.Statfs(m.Path, &usage) != nil { // it is gone, or closed to this user
			continue
		}
		hasReserve := m.Path == root.Path("/var") && strings.Contains(m.SuperOptions, "prjquota")
		if f := filling(m.Path, usage, hasReserve); f.Cause != "" {
			all = append(all, f)
		}
	}
	all = finding.Limit(all, "disks", "%d more are nearly full")
	if pair, err := root.Access(local.NodeFile).Certificate(); err == nil { // only root of a member has one
		state, _ := root.State() // noded reports a damaged one
		if cause := expiring(pair.Leaf.NotAfter, state.CertLifetime, now); cause != "" {
			all = append(all, finding.Finding{Kind: "certificate", Cause: cause, Remedy: finding.See(finding.OnNode("journalctl", "-u", "noded"))})
		}
	}
	for i := range all {
		all[i].Severity = finding.Warning
	}
	return append(all, absentDisks(root, mounts)...)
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

// filling counts as df does, except that the node's reserve on STATE is not free. The finding has no cause if all is well.
func filling(path string, usage unix.Statfs_t, hasReserve bool) finding.Finding {
	block := uint64(usage.Bsize)
	used, free := (usage.Blocks-usage.Bfree)*block, usage.Bavail*block
	if hasReserve {
		free -= min(free, quota.ReserveSize(usage.Blocks*block))
	}
	for _, percent := range []uint64{urgentPercent, fullPercent} {
		f := finding.Finding{Kind: finding.Disk, Subject: finding.Subject{Name: path}, Stage: int(percent)}
		switch {
		case free < ample && 100*used > percent*(used+free):
			f.Cause = fmt.Sprintf("it is over %d%% full", percent)
			f.Remedy = finding.See(finding.OnNode("du", "-xh", "-d", "2", quote.Needed(path)))
			return f
		case 100*(usage.Files-usage.Ffree) > percent*usage.Files:
			f.Cause = fmt.Sprintf("over %d%% of its inodes are in use", percent)
			f.Remedy = finding.See(finding.OnNode("df", "-i"))
			return f
		}
	}
	return finding.Finding{}
}

// expiring allows for the renewal, which is due after half of a certificate's life.
func expiring(end time.Time, lifetime time.Duration, now time.Time) string {
	if end.Sub(now) > lifetime/4 {
		return ""
	}
	return "it was not renewed, and is valid only until " + end.UTC().Format(time.RFC3339)
}
