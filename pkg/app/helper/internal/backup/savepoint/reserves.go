package savepoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/diskspace"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/locate"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/operation"
	"github.com/corebox-os/corebox/pkg/base/size"
)

// This file holds on to the space for a rollback while the new version runs, whose migration may fill the disk.

const (
	// reservesFile names the directories that hold the space.
	reservesFile = "reserves"
	// margin is for the small files of a rollback, and for the start of the old version.
	margin = 64 << 20
)

type reserves []string

// freeSpace includes what a file system keeps for root.
func freeSpace(dir string) (int64, error) {
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil {
		return 0, fmt.Errorf("cannot tell the free space of %s: %w", dir, err)
	}
	return int64(system.Bfree) * system.Bsize, nil
}

// requireFree is for a rollback, which may take all of a disk, because the application is down until it ends.
func requireFree(dir string, bytes int64) error {
	free, err := freeSpace(dir)
	if err != nil || bytes <= free {
		return err
	}
	return fmt.Errorf("%w: the earlier files need %s, and their disk has %s; free some", diskspace.ErrNoSpace, size.Human(uint64(bytes)), size.Human(uint64(free)))
}

// reserve comes AFTER the stop, for which a service such as Redis needs the same space.
func (s *Savepoint) reserve(places []place) error {
	if err := s.FreeReserves(); err != nil {
		return err
	}
	var dirs reserves
	bytes, dirOf := map[string]int64{}, map[uint64]string{}
	add := func(path, workDir string, more int64) {
		var info unix.Stat_t
		if unix.Stat(path, &info) != nil { // a new place has nothing to go back to
			return
		}
		if dirOf[info.Dev] == "" {
			dirOf[info.Dev] = stagingIn(workDir)
			dirs = append(dirs, dirOf[info.Dev])
		}
		bytes[dirOf[info.Dev]] += more
	}
	add(s.path(""), s.path(""), 0)
	for _, p := range places {
		add(p.Path, locate.RoomFor(p.Path), p.Reserve)
	}
	if err := store(s.path(reservesFile), &dirs); err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := hold(dir, bytes[dir]); err != nil {
			return fmt.Errorf("cannot reserve space in %s: %w", filepath.Dir(dir), err)
		}
	}
	return nil
}

func hold(dir string, bytes int64) error {
	if err := makeStaging(dir); err != nil {
		return err
	}
	free, err := freeSpace(dir)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(filepath.Join(dir, "reserve"), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	bytes += min(margin, max(free-bytes, 0)/2)
	_ = unix.Fallocate(int(file.Fd()), 0, 0, bytes) // a file system may be unable to, and the upgrade then runs without
	return file.Close()
}

// FreeReserves gives back the space that Seal has reserved. It needs no free space, and comes AFTER the new version has
// stopped. RollBack and Discard call it too.
func (s *Savepoint) FreeReserves() error {
	var dirs reserves
	err := load(s.path(reservesFile), &dirs)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if err := operation.RemoveStaging(dir); err != nil {
			return err
		}
	}
	return nil
}
