package useradd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/mount"
)

// checkIdle refuses a user who has a process.
func (t *tool) checkIdle(entry []string) error {
	processes, _ := os.ReadDir(filepath.Join(t.root, "proc")) // another root has none
	for _, process := range processes {
		if _, err := strconv.Atoi(process.Name()); err != nil {
			continue
		}
		status, _ := os.ReadFile(filepath.Join(t.root, "proc", process.Name(), "status")) // it may have exited
		isZombie := strings.Contains(string(status), "\nState:\tZ")
		if strings.Contains(string(status), "\nUid:\t"+entry[fieldID]+"\t") && !isZombie {
			return refuse(exitBusy, "process %s belongs to the user", process.Name())
		}
	}
	return nil
}

// homeOf returns where a user's home directory is, with the links among its parents resolved.
func (t *tool) homeOf(entry []string) string {
	parent, base := filepath.Split(filepath.Join(t.root, filepath.Join("/", entry[fieldHome])))
	if resolved, err := filepath.EvalSymlinks(parent); err == nil {
		parent = resolved
	}
	return filepath.Join(parent, base)
}

func ownerOf(info fs.FileInfo) (uid, gid string) {
	stat := info.Sys().(*syscall.Stat_t)
	return strconv.Itoa(int(stat.Uid)), strconv.Itoa(int(stat.Gid))
}

// checkOwnHome refuses a home directory that is another's, or has another's in it.
func (t *tool) checkOwnHome(a accounts, entry []string) error {
	home := t.homeOf(entry)
	info, err := os.Lstat(home)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if owner, _ := ownerOf(info); owner != entry[fieldID] || owner == "0" {
		return refuse(exitHome, "%s does not belong to the user", entry[fieldHome])
	}
	for _, other := range a.Passwd {
		isOther := len(other) >= passwdFields && other[fieldName] != entry[fieldName]
		if isOther && strings.HasPrefix(t.homeOf(other)+"/", home+"/") {
			return refuse(exitHome, "%s has the home directory of %s", entry[fieldHome], other[fieldName])
		}
	}
	return nil
}

// removeHome refuses a directory with a mount in it, whose files are somebody else's matter.
func (t *tool) removeHome(entry []string) error {
	home, err := filepath.Abs(t.homeOf(entry))
	if err != nil {
		return err
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return err
	}
	for _, mounted := range mount.ParseTable(string(mounts)) {
		if strings.HasPrefix(mounted.Target+"/", home+"/") {
			return refuse(exitHome, "a file system is mounted on %s", mounted.Target)
		}
	}
	if err := os.RemoveAll(home); err != nil {
		return refuse(exitHome, "%v", err)
	}
	return nil
}

// moveHome renames a home directory, if there is one, and sets undo to what renames it back.
func (t *tool) moveHome(a accounts, before, after []string, undo *func() error) error {
	renamed := slices.Clone(before)
	renamed[fieldName] = after[fieldName]
	if err := t.checkOwnHome(a, renamed); err != nil {
		return err
	}
	from, to := t.homeOf(before), t.homeOf(after)
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) || from == to {
		return nil
	}
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EXDEV) {
		return refuse(exitHome, "%s is on another file system; move the directory with mv, and leave out -m", after[fieldHome])
	} else if err != nil {
		return refuse(exitHome, "cannot move the home directory to %s: %v", after[fieldHome], err)
	}
	*undo = func() error { return os.Rename(to, from) }
	return nil
}

// reownHome gives the files in a home directory the user's new IDs, where they had the old ones.
func (t *tool) reownHome(before, after []string) error {
	if before[fieldID] == after[fieldID] && before[fieldGID] == after[fieldGID] {
		return nil
	}
	home, err := os.OpenRoot(t.homeOf(after)) // so that no link leads out of it
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer func() { _ = home.Close() }()
	return fs.WalkDir(home.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := home.Lstat(name)
		if err != nil {
			return err
		}
		owner, group := ownerOf(info)
		isAnothers := owner != before[fieldID] && owner != after[fieldID] || owner == "0"
		if name == "." && isAnothers {
			return fs.SkipAll
		}
		uid, gid := -1, -1
		if owner == before[fieldID] {
			uid = number(after[fieldID])
		}
		if group == before[fieldGID] {
			gid = number(after[fieldGID])
		}
		if uid == -1 && gid == -1 {
			return nil
		}
		return home.Lchown(name, uid, gid)
	})
}
