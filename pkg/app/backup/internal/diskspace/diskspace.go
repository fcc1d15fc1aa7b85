// Package diskspace keeps a copy, a dump or a trial from filling a disk that services write to.
package diskspace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file keeps a copy, a dump or a trial from filling a disk that services write to.

var ErrNoSpace = errors.New("not enough free space")

// Spare returns what may be written to a directory: all but a twentieth of its file system, from 64 MiB to 1 GiB.
func Spare(dir string) (int64, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return 0, fmt.Errorf("cannot tell the free space of %s: %w", dir, err)
	}
	reserve := min(max(int64(system.Blocks)*system.Bsize/20, 64<<20), 1<<30)
	return int64(system.Bavail)*system.Bsize - reserve, nil
}

// SpareInodes returns how many files may be created in a directory: all but a twentieth of its file system's, from 1,000
// to 100,000. A file system that has no limit, or does not say, has the most that the type holds.
func SpareInodes(dir string) int64 {
	var system unix.Statfs_t
	if unix.Statfs(dir, &system) != nil || system.Files == 0 || system.Files > math.MaxInt64 {
		return math.MaxInt64
	}
	reserve := min(max(int64(system.Files)/20, 1000), 100_000)
	return int64(system.Ffree) - reserve
}

// Require takes the bytes that some directories will get.
func Require(needed map[string]int64) error {
	byDevice := map[uint64]int64{}
	for dir, bytes := range needed {
		var file unix.Stat_t
		if err := unix.Stat(dir, &file); err != nil {
			return err
		}
		spare, err := Spare(dir)
		if err != nil {
			return err
		}
		byDevice[file.Dev] += bytes
		if want := byDevice[file.Dev]; want > spare {
			return fmt.Errorf("%w: the data needs %s, and %s can spare %s", ErrNoSpace, size.Human(uint64(want)), dir, size.Human(uint64(max(spare, 0))))
		}
	}
	return nil
}

// Check fails if a directory has less than some bytes to spare.
func Check(dir string, least int64) error {
	if spare, err := Spare(dir); err == nil && spare < least { // a write reports any other error
		return fmt.Errorf("%w: the disk of %s is nearly full, and the rest is left to the services", ErrNoSpace, dir)
	}
	return nil
}

// WhileItLasts is for work whose size nobody knows. It stops the work when any of the given directories has no space or no inodes to spare.
func WhileItLasts(ctx context.Context, dirs []string, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	const slack = 16 << 20 // so that work which writes next to nothing goes on when a disk is nearly full already
	const inodeSlack = 500
	least, leastInodes := map[string]int64{}, map[string]int64{}
	for _, dir := range dirs {
		spare, _ := Spare(dir) // a write reports that
		least[dir] = min(0, spare-slack)
		leastInodes[dir] = min(0, SpareInodes(dir)-inodeSlack)
	}
	go func() { // it ends with ctx, or when a dead disk lets it
		for ticks := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-ticks {
			for _, dir := range dirs {
				if err := Check(dir, least[dir]); err != nil {
					cancel(err)
				}
				if SpareInodes(dir) < leastInodes[dir] {
					cancel(fmt.Errorf("%w: the disk of %s has nearly run out of inodes, and the rest is left to the services", ErrNoSpace, dir))
				}
			}
		}
	}()
	if err := work(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// A SparingWriter fails BEFORE its directory has no space to spare.
type SparingWriter struct {
	io.Writer
	Dir string
}

func (w SparingWriter) Write(p []byte) (int, error) {
	if err := Check(w.Dir, 0); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}
