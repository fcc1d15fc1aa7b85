// Package space says when a node's old images and build cache have to make room for data. noded and the planner of
// applications both go by it.
// It runs on each node: package agent calls it in noded, and package observe in the helper process.
package space

import (
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	engineDir = "/var/lib/boxd"
	// fullPercent is below the threshold of the warning about a disk, so that nobody hears of what the node can solve.
	fullPercent = 80
	// ample is enough free space, however large the disk.
	ample = 100 << 30
)

// IsShort reports whether the file system with a node's images and volumes is nearly full. In doubt it is not.
func IsShort(root string) bool {
	var usage unix.Statfs_t
	return unix.Statfs(filepath.Join(root, engineDir), &usage) == nil && isShort(usage)
}

func isShort(usage unix.Statfs_t) bool {
	block := uint64(usage.Bsize)
	used, free := (usage.Blocks-usage.Bfree)*block, usage.Bavail*block
	lacksBlocks := free < ample && 100*used > fullPercent*(used+free)
	lacksInodes := 100*(usage.Files-usage.Ffree) > fullPercent*usage.Files
	return lacksBlocks || lacksInodes
}
