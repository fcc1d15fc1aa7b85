//go:build !client

package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// stagingName is where a restore works, inside the data directory. That may be a mount point or a
// link, so it is filled and never replaced.
const stagingName = ".restoring"

// A dataDir is an empty data directory that this process has locked.
type dataDir struct {
	path, staging string
	lock          *os.File
	created       bool
}

func openDataDir(path string) (*dataDir, error) {
	if path == "" {
		return nil, errors.New("the data directory has no name")
	}
	d := &dataDir{path: filepath.Clean(path), staging: filepath.Join(path, stagingName)}
	if err := os.MkdirAll(filepath.Dir(d.path), 0o755); err != nil {
		return nil, err
	}
	err := os.Mkdir(d.path, 0o700)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	d.created = err == nil
	d.lock, err = os.Open(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("data-dir %q is a link to a directory that does not exist: create or mount that first", d.path)
	}
	if err != nil {
		return nil, err
	}
	if err := d.claim(); err != nil {
		return nil, errors.Join(err, d.lock.Close())
	}
	return d, nil
}

func (d *dataDir) claim() error {
	if err := unix.Flock(int(d.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return fmt.Errorf("another restore into %s is running", d.path)
	}
	if err := d.checkEmpty(); err != nil {
		return err
	}
	if err := os.RemoveAll(d.staging); err != nil { // of a restore that was killed
		return err
	}
	return os.Mkdir(d.staging, 0o700)
}

func (d *dataDir) checkEmpty() error {
	files, err := os.ReadDir(d.path)
	isContent := func(file fs.DirEntry) bool { return file.Name() != stagingName && file.Name() != "lost+found" }
	if err != nil || slices.ContainsFunc(files, isContent) {
		return fmt.Errorf("data-dir %q not empty or could not be read: stop kvd and move the directory's content away first", d.path)
	}
	return nil
}

// fill moves the staged member in. The log comes last: kvd refuses a database without one.
func (d *dataDir) fill() error {
	if err := d.checkEmpty(); err != nil { // kvd may have been started meanwhile
		return err
	}
	if err := d.giveToOwner(); err != nil {
		return err
	}
	for _, name := range []string{"db", "log"} {
		if err := os.Rename(filepath.Join(d.staging, name), filepath.Join(d.path, name)); err != nil {
			return err
		}
		if err := atomicfile.SyncDir(d.path); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(filepath.Dir(d.path))
}

// giveToOwner lets kvd open what root has restored. systemd corrects the owner of a state
// directory's files only if that of the directory itself is wrong.
func (d *dataDir) giveToOwner() error {
	info, err := d.lock.Stat()
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	if owner.Uid == 0 {
		return nil
	}
	root, err := os.OpenRoot(d.path)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	return fs.WalkDir(root.FS(), stagingName, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
}

// close leaves nothing behind of a restore that has failed.
func (d *dataDir) close() {
	_ = os.RemoveAll(d.staging) // the next restore tries again
	if d.created {
		_ = unix.Rmdir(d.path) // which fails if it has been filled
	}
	_ = d.lock.Close()
}
