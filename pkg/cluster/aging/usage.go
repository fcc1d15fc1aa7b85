//go:build !client

package aging

import (
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/proc"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// Each change of a node's status is a write to the store, so a figure stays until it is off by so many percentage points.
const diskStep, memoryStep = 2, 5

// Usage returns how full STATE and the memory are. What it cannot read is zero.
func Usage(root local.Root, last registry.Usage) registry.Usage {
	var disk unix.Statfs_t
	_ = unix.Statfs(root.Path("/var"), &disk)
	memory, _ := proc.Dir(root.Path("/proc")).Memory()
	used, free := (disk.Blocks-disk.Bfree)*uint64(disk.Bsize), disk.Bavail*uint64(disk.Bsize)

	var now registry.Usage
	now.DiskPercent, now.DiskBytes = gauge(used, used+free, last.DiskPercent, last.DiskBytes, diskStep)
	now.MemoryPercent, now.MemoryBytes = gauge(memory.Used(), memory.Total, last.MemoryPercent, last.MemoryBytes, memoryStep)
	return now
}

// gauge returns the last percentage and size while the new percentage is within a step of that.
func gauge(used, size uint64, lastPercent int, lastSize uint64, step int) (int, uint64) {
	if size == 0 {
		return 0, 0
	}
	percent := int(100 * used / size)
	if lastSize != 0 && max(percent-lastPercent, lastPercent-percent) < step {
		return lastPercent, lastSize
	}
	return percent, size
}
