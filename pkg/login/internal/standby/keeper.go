package standby

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxCopies = 32 << 20 // bytes of all copies, which are in memory
	// Two changes of a file within one tick of the kernel's clock have the same change time.
	clockTick = 20 * time.Millisecond
)

// A Keeper makes the copies. It is not for use by several goroutines at once.
type Keeper struct {
	root     string
	versions map[string]string // of each path that the last Refresh looked at; empty if absent
	// pins hold files in the kernel's caches, so that stat(2) needs no disk for them. They would
	// keep a file system from being unmounted, so only files on the mounts of /etc and /var have one.
	pins    []*os.File
	mounts  map[uint64]bool
	size    int
	failure error
}

// NewKeeper returns a Keeper of the files below root.
func NewKeeper(root string) *Keeper { return &Keeper{root: root} }

// Refresh copies the files and directories that read reads from its argument, and removes all
// other copies. The error says why a copy is missing.
func (k *Keeper) Refresh(read func(FS)) error {
	dir := filepath.Join(k.root, copiesDir)
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	earlierPins := k.pins
	*k = Keeper{root: k.root, versions: map[string]string{}, mounts: stateMounts(k.root)}
	read(FS{root: k.root, keeper: k})
	closeAll(earlierPins)
	return errors.Join(k.failure, k.prune(dir))
}

// IsCurrent reports whether the files of the last Refresh are unchanged, and the absent ones
// are still absent.
func (k *Keeper) IsCurrent() bool {
	for path, kept := range k.versions {
		now := ""
		if info, err := os.Stat(path); err == nil {
			now = version(info)
		}
		if now != kept {
			return false
		}
	}
	return k.versions != nil
}

// Close releases the files. The copies stay, for the next process.
func (k *Keeper) Close() {
	closeAll(k.pins)
	k.pins = nil
}

// note records that a path was looked at. handle and info are nil if it was not found.
func (k *Keeper) note(path string, handle *os.File, info fs.FileInfo) {
	if k == nil {
		return
	}
	if info == nil {
		k.versions[path] = ""
		return
	}
	if k.versions[path] == version(info) {
		return
	}
	k.versions[path] = version(info)
	if id, err := mountOf(int(handle.Fd()), ""); err != nil || !k.mounts[id] {
		return
	}
	if fd, err := unix.FcntlInt(handle.Fd(), unix.F_DUPFD_CLOEXEC, 0); err == nil {
		k.pins = append(k.pins, os.NewFile(uintptr(fd), path))
	}
}

// settle waits until any further change of a file will give it another change time.
func (k *Keeper) settle(info fs.FileInfo) {
	if k == nil {
		return
	}
	changed := time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
	if age := time.Since(changed); age >= 0 && age < clockTick {
		time.Sleep(clockTick - age)
	}
}

// store writes the copy of a file, unless that changed while it was read.
func (k *Keeper) store(handle *os.File, info fs.FileInfo, text []byte) {
	if k == nil {
		return
	}
	if now, err := handle.Stat(); err != nil || version(now) != version(info) {
		return
	}
	path := filepath.Join(k.root, copiesDir, version(info))
	if k.size+len(text) > maxCopies {
		k.failure = fmt.Errorf("cannot copy %s: the copies would take more than %d MiB", handle.Name(), maxCopies>>20)
		return
	}
	k.size += len(text)
	if _, err := os.Stat(path); err == nil {
		return
	}
	err := os.WriteFile(path+".new", text, 0o600)
	if err == nil {
		err = os.Rename(path+".new", path)
	}
	if err != nil {
		k.failure = fmt.Errorf("cannot copy %s: %w", handle.Name(), err)
	}
}

func (k *Keeper) prune(dir string) error {
	wanted := map[string]bool{}
	for _, name := range k.versions {
		wanted[name] = true
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if !wanted[entry.Name()] {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

func stateMounts(root string) map[uint64]bool {
	mounts := map[uint64]bool{}
	for _, dir := range []string{"etc", "var"} {
		if id, err := mountOf(unix.AT_FDCWD, filepath.Join(root, dir)); err == nil {
			mounts[id] = true
		}
	}
	return mounts
}

func mountOf(fd int, path string) (uint64, error) {
	var stat unix.Statx_t
	err := unix.Statx(fd, path, unix.AT_EMPTY_PATH, unix.STATX_MNT_ID, &stat)
	return stat.Mnt_id, err
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close() // nothing was written
	}
}
