package database

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// This file gives a restored Postgres a new timeline. On its old one, it would write other WAL under the names that its
// archive already has, and its archive_command would then either fail for ever or overwrite those files.

const (
	recoverySignal = "recovery.signal"
	autoConf       = "postgresql.auto.conf"

	// recoverySettings make an archive recovery that replays only the WAL of the copy, and all of it.
	recoverySettings = `
restore_command = 'exit 1'
recovery_target_timeline = 'current'
recovery_target = ''
recovery_target_lsn = ''
recovery_target_name = ''
recovery_target_time = ''
recovery_target_xid = ''
recovery_end_command = ''
archive_cleanup_command = ''
hot_standby = off
`
)

// A Branch has two data directories of Postgres on the node.
type Branch struct {
	Restored *os.Root
	Replaced *os.Root // nil if the node does not have it
}

// Begin comes before Verify, in which the server then chooses a timeline that neither directory has had.
func (b Branch) Begin() error {
	if err := b.copyHistories(); err != nil {
		return fmt.Errorf("cannot copy the history of its timelines: %w", err)
	}
	settings, err := readSmall(b.Restored, autoConf)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := replaceIn(b.Restored, autoConf, append(settings, recoverySettings...)); err != nil {
		return err
	}
	return replaceIn(b.Restored, recoverySignal, nil)
}

func (b Branch) copyHistories() error {
	if b.Replaced == nil {
		return nil
	}
	names, _ := fs.Glob(b.Replaced.FS(), "pg_wal/*.history") // the pattern is valid
	for _, name := range names {
		history, err := readSmall(b.Replaced, name)
		if err != nil {
			return err
		}
		if err := replaceIn(b.Restored, name, history); err != nil {
			return err
		}
		if err := replaceIn(b.Restored, statusOf(name)+".done", nil); err != nil {
			return err
		}
	}
	return nil
}

// End comes after Verify. It takes the settings back, and keeps the server from archiving what the replaced one has archived.
func (b Branch) End() error {
	settings, err := readSmall(b.Restored, autoConf)
	if err != nil {
		return err
	}
	if err := replaceIn(b.Restored, autoConf, bytes.TrimSuffix(settings, []byte(recoverySettings))); err != nil {
		return err
	}
	histories, _ := fs.Glob(b.Restored.FS(), "pg_wal/*.history") // likewise
	if len(histories) == 0 {
		return errors.New("it has not begun a new timeline")
	}
	timeline := strings.TrimSuffix(path.Base(histories[len(histories)-1]), ".history")
	waiting, _ := fs.Glob(b.Restored.FS(), "pg_wal/archive_status/*.ready") // likewise
	for _, name := range waiting {
		if strings.HasPrefix(path.Base(name), timeline) || b.mayBeUnarchived(name) {
			continue
		}
		if err := b.Restored.Rename(name, strings.TrimSuffix(name, ".ready")+".done"); err != nil {
			return err
		}
	}
	return nil
}

// mayBeUnarchived takes the status file of an earlier timeline's WAL. The new timeline has a copy of a partial segment.
func (b Branch) mayBeUnarchived(ready string) bool {
	if strings.HasSuffix(ready, ".partial.ready") {
		return false
	}
	if b.Replaced == nil {
		return true
	}
	_, err := b.Replaced.Lstat(ready)
	return err == nil
}

func statusOf(name string) string { return path.Join("pg_wal/archive_status", path.Base(name)) }

// replaceIn writes a file, and gives it to the owner of the directory.
func replaceIn(dir *os.Root, name string, content []byte) error {
	info, err := dir.Stat(".")
	if err != nil {
		return err
	}
	if err := dir.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := dir.WriteFile(name, content, 0o600); err != nil {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return dir.Lchown(name, int(owner.Uid), int(owner.Gid))
}

// readSmall reads a file that a container has written, and that may therefore be anything.
func readSmall(dir *os.Root, name string) ([]byte, error) {
	const most = 1 << 20
	info, err := dir.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > most {
		return nil, fmt.Errorf("%s is no regular file of at most 1 MiB", name)
	}
	file, err := dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return io.ReadAll(io.LimitReader(file, most))
}
