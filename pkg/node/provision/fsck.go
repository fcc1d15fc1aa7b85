//go:build !client

package provision

import (
	"context"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/toolsimage"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
)

// CheckDisk makes the safe repairs to the file system of a data disk on which the kernel has
// recorded an error. With repair, it checks all of it and accepts every repair.
func (n *Node) CheckDisk(ctx context.Context, device string, repair bool, output io.Writer) error {
	tool := func(name string, args ...string) error {
		return toolsimage.Command{Name: name, Args: args, Stdout: output, Stderr: output}.Run(ctx)
	}
	if repair {
		return disks.RepairFilesystem(device, tool)
	}
	return disks.CheckFilesystem(device, tool)
}

// GrowDisk extends the mounted file system of a data disk that has been enlarged, and returns its
// size in bytes before and after.
func (n *Node) GrowDisk(ctx context.Context, mountPointOrDevice string) (before, after uint64, err error) {
	return n.disks().Grow(ctx, mountPointOrDevice)
}
