package containerfs

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// walkBatch is how many entries of a directory are in memory at once.
const walkBatch = 256

// Walk visits the regular files that the container has created or changed in its own layer, the shallowest first.
// It enters only the directories that enters selects, leaves out what it cannot read, and ends with ctx.
// It also looks into the mounts at some targets.
func (f FS) Walk(ctx context.Context, enters func(dir string) bool, visit func(name string, info fs.FileInfo), targets ...string) {
	for queue := append([]string{"/"}, targets...); len(queue) > 0 && ctx.Err() == nil; queue = queue[1:] {
		f.readDir(ctx, queue[0], func(name string, info fs.FileInfo) {
			switch {
			case f.IsMountPoint(name):
			case info.IsDir() && enters(name):
				queue = append(queue, name)
			case info.Mode().IsRegular() && !f.isCopyOfImage(name, info):
				visit(name, info)
			}
		})
	}
}

func (f FS) readDir(ctx context.Context, name string, visit func(name string, info fs.FileInfo)) {
	found, err := f.written(name).find()
	if err != nil {
		return
	}
	defer func() { _ = found.Close() }() // nothing was written
	dir, err := os.OpenFile(fmt.Sprint("/proc/self/fd/", found.Fd()), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return
	}
	defer func() { _ = dir.Close() }() // it was only read
	for err == nil && ctx.Err() == nil {
		var batch []fs.FileInfo
		batch, err = dir.Readdir(walkBatch)
		for _, info := range batch {
			visit(path.Join(name, info.Name()), info)
		}
	}
}

// isCopyOfImage recognises a file that only got another owner or mode, for which overlayfs copies it.
func (f FS) isCopyOfImage(name string, info fs.FileInfo) bool {
	file := f.inImage(name)
	if file == nil {
		return false
	}
	defer func() { _ = file.Close() }() // nothing was written
	original, err := file.Stat()
	return err == nil && original.Size() == info.Size() && original.ModTime().Equal(info.ModTime())
}
