package dbfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/containerfs"
)

// This file folds the journals of a stopped container into the mounted file itself.

// The lengths of SQLite's locks from lockOffset.
const (
	writersLock = 2   // keeps out writers and new readers
	usersLock   = 512 // also conflicts with the readers that are there
)

// maxKept bounds the copy of a stale journal, whose size the container chooses.
const maxKept = 1 << 30

// Settle takes the journals out of a container that has exited. Afterwards the file is complete and synced. Journals
// that no longer fit the file are kept beside it instead, and Settle returns their paths. After an error or a crash the
// container still has its journals, so that both Settle and SQLite can finish the work.
func (f File) Settle(ctx context.Context, v View) (kept []string, err error) {
	found, err := v.journals()
	if err != nil || found.written.IsZero() || v.Exited.IsZero() {
		return nil, err
	}
	file, err := containerfs.OpenOnNode(f.Path, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was synced
	db, isShared := database{file}, v.FS.Persists(v.journal(walSuffix))
	isFree, err := db.tryLock(isShared)
	if err != nil {
		return nil, err
	}
	if isShared && !isFree { // another program goes on with these very journals
		return nil, nil
	}
	isStale, err := f.isStale(v, found.written)
	if err != nil {
		return nil, err
	}
	err = errForeign
	if isFree && !isStale {
		err = v.foldDurably(ctx, db)
	}
	if errors.Is(err, errForeign) {
		kept, err = f.keepAside(v)
	}
	if err != nil {
		return nil, err
	}
	return kept, v.each(func(suffix string, _ *os.File, _ fs.FileInfo) error { return v.FS.Remove(v.journal(suffix)) })
}

// tryLock takes SQLite's own lock until the file is closed.
func (db database) tryLock(excludesReaders bool) (isFree bool, err error) {
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: lockOffset, Len: writersLock}
	if excludesReaders {
		lock.Len = usersLock
	}
	err = unix.FcntlFlock(db.Fd(), unix.F_OFD_SETLK, &lock)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return false, nil
	}
	if errors.Is(err, unix.ENOLCK) { // the file system has no locks, so no other program holds a lock
		return true, nil
	}
	return err == nil, err
}

func (v View) foldDurably(ctx context.Context, db database) error {
	if err := v.each(markFolding); err != nil {
		return err
	}
	if err := v.fold(ctx, db); err != nil {
		return err
	}
	return db.Sync()
}

// markFolding dates a journal ahead BEFORE the database changes. Otherwise, after a crash, isStale would take the half
// of a fold for the work of another program. SQLite's next write to the journal ends the mark.
func markFolding(_ string, journal *os.File, _ fs.FileInfo) error {
	ahead := unix.NsecToTimeval(time.Now().AddDate(10, 0, 0).UnixNano())
	if err := unix.Futimes(int(journal.Fd()), []unix.Timeval{ahead, ahead}); err != nil {
		return err
	}
	return journal.Sync()
}

// keepAside copies the journals to names that SQLite does not look for.
func (f File) keepAside(v View) (kept []string, err error) {
	err = v.each(func(suffix string, journal *os.File, _ fs.FileInfo) error {
		name := fmt.Sprintf("%s%s.%d.stale", f.Path, suffix, time.Now().UnixNano())
		aside, err := containerfs.CreateOnNode(name)
		if err != nil {
			return err
		}
		defer func() { _ = aside.Close() }() // it was synced
		if _, err := io.Copy(aside, io.LimitReader(journal, maxKept)); err != nil {
			return errors.Join(err, aside.Truncate(0))
		}
		kept = append(kept, name)
		return aside.Sync()
	})
	return kept, err
}
