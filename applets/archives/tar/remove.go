package tar

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// An archivedFile is a file as it was BEFORE it was read.
type archivedFile struct {
	path    string
	info    os.FileInfo
	resized bool // between the making of its header and info
}

func (f archivedFile) isStill(now os.FileInfo) bool {
	sameSize := !f.resized && now.Size() == f.info.Size()
	return os.SameFile(now, f.info) && sameSize && now.ModTime().Equal(f.info.ModTime())
}

// syncArchive precedes the removal of the only other copy. file is nil for standard output.
func (t *tool) syncArchive(file *os.File) error {
	if err := t.call.Out.Flush(); err != nil {
		return err
	}
	err := cmp.Or(file, os.Stdout).Sync()
	if err == nil && file != nil {
		err = atomicfile.SyncDir(filepath.Dir(t.file))
	}
	if errors.Is(err, unix.EINVAL) { // a pipe or a tape
		return nil
	}
	return err
}

// removeArchived keeps a file that has changed, and a directory that still has files.
func (t *tool) removeArchived() {
	slices.SortStableFunc(t.archived, func(a, b archivedFile) int { return len(b.path) - len(a.path) }) // contents first
	for _, f := range t.archived {
		now, err := os.Lstat(f.path)
		switch {
		case err != nil:
		case now.IsDir(), f.isStill(now):
			err = os.Remove(f.path)
		default:
			err = errors.New("it has changed since it was archived")
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // it may have been named twice
			t.warn(cli.Cannot("remove", f.path, err))
		}
	}
}
