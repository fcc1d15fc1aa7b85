package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// linkLog makes the log lie in a directory of its own. The member finds it through a link,
// also when it is started without the option later. A log in the data directory is moved.
func linkLog(dir, logDir string) error {
	if logDir == "" {
		return nil
	}
	target, err := filepath.Abs(logDir)
	if err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.MkdirAll(target, 0o700)); err != nil {
		return fmt.Errorf("cannot create the WAL directory: %w", err)
	}
	link := filepath.Join(dir, "log")
	if sameFile(link, target) {
		return nil
	}
	if err := relink(link, target); err != nil {
		return fmt.Errorf("cannot move the WAL from %s to %s: %w", link, logDir, err)
	}
	return nil
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// relink can be repeated after a crash at any point.
func relink(link, target string) (err error) {
	dir := filepath.Dir(link)
	for above := target; above != "/"; above = filepath.Dir(above) {
		if sameFile(link, above) {
			return errors.New("one is inside the other")
		}
	}
	if db, failed := backend.Read(filepath.Join(dir, "db")); failed == nil { // its lock keeps a member from running
		defer func() { err = errors.Join(err, db.Close()) }()
	} else if !errors.Is(failed, fs.ErrNotExist) {
		return failed
	}
	if err := copyLog(link, target); err != nil {
		return err
	}
	old := link + ".moved"
	if err := os.Rename(link, old); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := errors.Join(os.Symlink(target, link), atomicfile.SyncDir(filepath.Dir(target)), atomicfile.SyncDir(dir)); err != nil {
		return err
	}
	// old may be a link. A stale log left behind it could be taken for this member's one day.
	names, err := logNames(old)
	for _, name := range names {
		err = errors.Join(err, os.Remove(filepath.Join(old, name)))
	}
	return errors.Join(err, os.RemoveAll(old))
}

// copyLog refuses a target that has anything of a log but the beginning of this copy.
func copyLog(from, to string) error {
	names, err := logNames(from)
	if err != nil || len(names) == 0 {
		return err
	}
	there, err := logNames(to)
	if err != nil {
		return err
	}
	for _, name := range there {
		ours, errOurs := os.ReadFile(filepath.Join(from, name))
		theirs, errTheirs := os.ReadFile(filepath.Join(to, name))
		if errOurs != nil || errTheirs != nil || !bytes.Equal(ours, theirs) {
			return errors.New("each holds a different WAL; move away the one that is not this member's")
		}
	}
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(from, name))
		if err == nil {
			err = atomicfile.Write(filepath.Join(to, name), data, 0o600)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func logNames(dir string) (names []string, err error) {
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if name := file.Name(); name == "member.json" || name == wal.EndFile("") || strings.HasPrefix(name, "log-") {
			names = append(names, name)
		}
	}
	return names, err
}
