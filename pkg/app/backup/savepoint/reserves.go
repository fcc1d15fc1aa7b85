package savepoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
)

// This file holds on to some space for a rollback while the new version runs, whose migration may fill the disk.

const (
	// reservesFile names the directories that hold the space.
	reservesFile = "reserves"
	// margin lets a rollback begin, and the old version start. perFile is for the rollback's journal.
	margin, perFile = 64 << 20, 512
)

type reserves []string

// reserve comes AFTER the stop, for which a service such as Redis needs the same space.
func (s *Savepoint) reserve(places []place) error {
	if err := s.FreeReserves(); err != nil {
		return err
	}
	var dirs reserves
	bytes, dirOf := map[string]int64{}, map[diskID]string{}
	add := func(path string, more int64) {
		id, err := diskOf(path)
		if err != nil { // a new place has nothing to go back to
			return
		}
		if dirOf[id] == "" {
			dirOf[id] = stagingIn(outside(path, id))
			dirs = append(dirs, dirOf[id])
		}
		bytes[dirOf[id]] += more
	}
	for _, p := range places {
		add(s.path(manifestFile), perFile*int64(len(p.Files)))
		add(p.Path, 0)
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

// outside returns a directory on the disk of a path, which its service sees only if there is no other.
func outside(path string, id diskID) string {
	if above, err := diskOf(filepath.Dir(path)); err == nil && above == id {
		return filepath.Dir(path)
	}
	return locate.RoomFor(path)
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
	bytes = min(bytes+margin, free.bytes/2)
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
