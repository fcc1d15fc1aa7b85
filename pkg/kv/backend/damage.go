package backend

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
)

// Whatever finds the file damaged says so through note. From then on nothing is written to it: a
// wrong link would make bbolt overwrite pages that are intact. Values can still be read.

// OnDamage sets who is told of the first damage, and must not wait. isLastCopy says whether a value
// that bbolt cannot find is worth a search of the whole file. Call it BEFORE Load.
func (b *Backend) OnDamage(found func(error), isLastCopy func() bool) {
	b.found, b.isLastCopy = found, isLastCopy
}

// Damage returns what was first found wrong with the file, or nil.
func (b *Backend) Damage() error {
	if damage := b.damage.Load(); damage != nil {
		return *damage
	}
	return nil
}

// Distrust makes the file count as damaged, for a reason that the caller has found.
func (b *Backend) Distrust(cause error) { _ = b.note(fmt.Errorf("%w: %w", ErrDamaged, cause)) }

// note returns err, and remembers it if it is ErrDamaged.
func (b *Backend) note(err error) error {
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	first := err // or every caller's error would live on the heap
	if b.damage.CompareAndSwap(nil, &first) && b.found != nil {
		b.found(err)
	}
	return err
}

// guarded survives a page that is damaged or that the disk cannot read. bbolt panics at the one,
// and the other is a fault in its mapping.
func guarded(use func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, cause)
		}
	}()
	return use()
}

// A file is closed when it has no readers any more.
type file struct {
	*bbolt.DB
	raw      *os.File   // the same file, for package pages
	metas    mappedFile // its first two pages, which every transaction checks
	pageSize int
	lastTx   atomic.Int64 // no transaction may see an older state
	readers  sync.WaitGroup
}

// A mappedFile is read without a system call, so only inside guarded.
type mappedFile interface {
	io.ReaderAt
	io.Closer
}

// newFile takes over db.
func newFile(db *bbolt.DB) (*file, error) {
	raw, err := os.Open(db.Path())
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	pageSize := db.Info().PageSize
	metas, err := mapStart(raw, 2*pageSize)
	if err != nil {
		return nil, errors.Join(err, db.Close(), raw.Close())
	}
	return &file{DB: db, raw: raw, metas: metas, pageSize: pageSize}, nil
}

func (f *file) close() error {
	f.readers.Wait()
	return errors.Join(f.Close(), f.metas.Close(), f.raw.Close())
}

// begin looks at the meta pages first. If bbolt panicked at them, it would keep a lock for ever. If
// only the newer one is damaged, it would silently go back by one commit.
func (f *file) begin(writable bool) (*bbolt.Tx, error) {
	least := f.lastTx.Load()
	var meta *pages.Meta
	err := guarded(func() (err error) {
		meta, err = pages.ReadMeta(f.metas, f.pageSize)
		return asDamage(err)
	})
	if err != nil {
		return nil, err
	}
	if int64(meta.Tx()) < least {
		return nil, fmt.Errorf("%w: the meta page of transaction %d is invalid", ErrDamaged, least)
	}
	tx, err := f.Begin(writable)
	if err != nil {
		return nil, err
	}
	if err := guarded(func() error { return checkRoot(tx) }); err != nil {
		return nil, errors.Join(err, tx.Rollback())
	}
	return tx, nil
}

// transact is DB.Update without its way of rolling back after a panic, which reads every page in
// another goroutine, and there ends the process.
func (f *file) transact(write func(*bbolt.Tx) error) error {
	tx, err := f.begin(true)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // it fails if there was a commit
	return guarded(func() error {
		id := tx.ID()
		if err := write(tx); err != nil {
			return err
		}
		if err := tx.Commit(); err != nil {
			return err
		}
		f.lastTx.Store(int64(id))
		return nil
	})
}
