package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file keeps a copy, a dump or a trial from filling a disk that services write to.

var errNoSpace = errors.New("not enough free space")

// spareSpace returns what may be written to a directory: all but a twentieth of its file system, from 64 MiB to 1 GiB.
func spareSpace(dir string) (int64, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return 0, fmt.Errorf("cannot tell the free space of %s: %w", dir, err)
	}
	reserve := min(max(int64(system.Blocks)*system.Bsize/20, 64<<20), 1<<30)
	return int64(system.Bavail)*system.Bsize - reserve, nil
}

// requireSpace takes the bytes that some directories will get.
func requireSpace(needed map[string]int64) error {
	byDevice := map[uint64]int64{}
	for dir, bytes := range needed {
		var file unix.Stat_t
		if err := unix.Stat(dir, &file); err != nil {
			return err
		}
		spare, err := spareSpace(dir)
		if err != nil {
			return err
		}
		byDevice[file.Dev] += bytes
		if want := byDevice[file.Dev]; want > spare {
			return fmt.Errorf("%w: the data needs %s, and %s can spare %s", errNoSpace, size.Human(uint64(want)), dir, size.Human(uint64(max(spare, 0))))
		}
	}
	return nil
}

// checkSpaceBeside fails if a restore would have no space for a second copy of some data. It measures that only on a disk that is half full.
func checkSpaceBeside(l location) error {
	dir := l.place.Path
	if !treecopy.IsMountPoint(dir) {
		dir = roomFor(dir)
	}
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil || system.Bavail > system.Blocks*11/20 {
		return err
	}
	if err := requireSpace(map[string]int64{dir: treecopy.Usage(l.place.Path)}); err != nil {
		return fmt.Errorf("a restore keeps what it replaces, so %s could be restored only on another node: %w", l.Name, err)
	}
	return nil
}

func checkSpace(dir string, least int64) error {
	if spare, err := spareSpace(dir); err == nil && spare < least { // a write reports any other error
		return fmt.Errorf("%w: the disk of %s is nearly full, and the rest is left to the services", errNoSpace, dir)
	}
	return nil
}

// whileSpaceLasts is for work whose size nobody knows. It stops the work when any of the given directories has no space to spare.
func whileSpaceLasts(ctx context.Context, dirs []string, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	const slack = 16 << 20 // so that work which writes next to nothing goes on when a disk is nearly full already
	least := map[string]int64{}
	for _, dir := range dirs {
		spare, _ := spareSpace(dir) // a write reports that
		least[dir] = min(0, spare-slack)
	}
	go func() { // it ends with ctx, or when a dead disk lets it
		for ticks := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-ticks {
			for _, dir := range dirs {
				if err := checkSpace(dir, least[dir]); err != nil {
					cancel(err)
				}
			}
		}
	}()
	return orCause(ctx, work(ctx))
}

// orCause replaces an error that only follows from the end of a context.
func orCause(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return cmp.Or(context.Cause(ctx), err)
}

// A sparingWriter fails BEFORE its directory has no space to spare.
type sparingWriter struct {
	io.Writer
	dir string
}

func (w sparingWriter) Write(p []byte) (int, error) {
	if err := checkSpace(w.dir, 0); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}

// scratch stages a directory for some bytes: in the project's own if they fit well, and otherwise on the disk of some data if that has more space.
func (o *operation) scratch(bytes int64, data []location) (string, error) {
	best := o.local.Path()
	most, err := spareSpace(best)
	if err != nil {
		return "", err
	}
	for _, l := range data {
		isInReach := l.isExposed || treecopy.IsMountPoint(l.place.Path) // of containers
		if isInReach && o.vacancy == nil {
			continue
		}
		if spare, err := spareSpace(l.place.Path); err == nil && most < 2*bytes && spare > most {
			best, most = roomFor(l.place.Path), spare
		}
	}
	return o.stage(best)
}
