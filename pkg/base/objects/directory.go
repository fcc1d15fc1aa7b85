package objects

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// A directory stores objects as files, at most one level below its root.
type directory struct {
	root  string
	space func(dir string) (free, total uint64, err error)
}

const (
	partPrefix = ".part-"
	// maxReserve is what stays free on a large disk: more than kvd needs to accept writes.
	maxReserve = 1 << 30
)

func newDirectory(root string) *directory {
	return &directory{root: filepath.Clean(root), space: diskSpace}
}

// fill copies in steps, and stops before the disk is full.
func (d *directory) fill(ctx context.Context, file *os.File, r io.Reader) error {
	const step = 4 << 20
	for ctx.Err() == nil {
		free, total, err := d.space(d.root)
		if err != nil {
			return err
		}
		if reserve := min(maxReserve, total/5); free < reserve+step {
			return fmt.Errorf("%s is nearly full: backups leave %d MiB free", d.root, (reserve+step)>>20)
		}
		_, err = io.CopyN(file, r, step)
		if errors.Is(err, io.EOF) {
			return file.Sync()
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (d *directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return os.Open(filepath.Join(d.root, name))
}

func (d *directory) List(context.Context) ([]Info, error) {
	entries, err := os.ReadDir(d.root)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, entry := range entries {
		if !entry.IsDir() || entry.Name() == "lost+found" {
			continue
		}
		files, err := os.ReadDir(filepath.Join(d.root, entry.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, file := range files {
			if info, err := file.Info(); err == nil && !info.IsDir() { // or it has just been deleted
				all = append(all, Info{Name: entry.Name() + "/" + file.Name(), Size: info.Size()})
			}
		}
	}
	return all, nil
}
