package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
)

// Check reads the whole of a file that is not in use. It fails with ErrDamaged if the structure
// or the checksum is wrong, and refuses a newer storage version. The file is not changed.
func Check(path string) error {
	_, err := inspect(path, nil)
	return err
}

// A visitor sees every record of a file. Those of a bucket come in no particular order.
type visitor func(bucket, key, value []byte) error

// An inspection is what the check of a file has learned.
type inspection struct {
	sum    uint64 // of the records
	meta   *pages.Meta
	reader *pages.Reader // knows which pages are in use
}

// inspect is Check, with a visitor that may be nil.
func inspect(path string, visit visitor) (found inspection, err error) {
	db, err := Read(path)
	if err != nil {
		return found, err
	}
	f, err := newFile(db)
	if err != nil {
		return found, err
	}
	err = f.View(func(tx *bbolt.Tx) (err error) {
		if found.meta, err = pages.ReadMeta(f.raw, f.pageSize); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		found.reader = pages.NewReader(f.raw, tx.Size(), f.pageSize)
		if found.sum, err = sumRecords(context.Background(), tx, found.reader, visit); err != nil {
			return err
		}
		if err := found.reader.CheckFreelist(found.meta); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return guarded(func() error { return cmp.Or(checkVersion(tx), checkSum(tx, found.sum)) })
	})
	if err != nil {
		err = fmt.Errorf("cannot open %s: %w", path, err)
	}
	return found, errors.Join(err, f.close())
}

// addFreelist saves bbolt from looking for the free pages of a snapshot, or of a file after a crash.
// It would fetch every page in the order of the keys, which takes minutes if they do not fit in
// memory. If this fails, bbolt does just that.
func (found inspection) addFreelist(path string) {
	if found.meta.HasFreelist() {
		return
	}
	file, err := lockFile(path, os.O_RDWR)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }() // it has been synced
	if now, err := pages.ReadMeta(file, found.meta.PageSize()); err == nil && *now == *found.meta {
		_ = found.reader.AddFreelist(file, now)
	}
}

// checkMeta refuses a file of which bbolt could not even read the start.
func checkMeta(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it is only read
	_, err = pages.ReadMeta(file, os.Getpagesize())
	return asDamage(err)
}

// Verify is Check for the open file. Writers go on meanwhile.
func (b *Backend) Verify(ctx context.Context) error {
	s, err := b.Snapshot()
	if err != nil {
		return err
	}
	return errors.Join(s.Verify(ctx), s.Close())
}

// Verify is Check for a snapshot. Call it AFTER WriteTo, so that it covers damage meanwhile.
func (s *Snapshot) Verify(ctx context.Context) error {
	_, err := s.walk(ctx, nil)
	return err
}

// WriteVerified is WriteTo and Verify.
func (s *Snapshot) WriteVerified(ctx context.Context, w io.Writer) error {
	_, err := s.WriteTo(w)
	if ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	return cmp.Or(s.Verify(ctx), err) // damage may be why the copy failed
}

func (s *Snapshot) walk(ctx context.Context, visit visitor) (sum uint64, err error) {
	sum, err = sumRecords(ctx, s.tx, pages.NewReader(s.file.raw, s.Size, s.file.pageSize), visit)
	if err == nil {
		err = guarded(func() error { return checkSum(s.tx, sum) })
	}
	return sum, s.backend.note(err)
}

func sumRecords(ctx context.Context, tx *bbolt.Tx, reader *pages.Reader, visit visitor) (sum uint64, err error) {
	err = reader.Walk(uint64(tx.Cursor().Bucket().Root()), func(bucket, key, value []byte) error {
		sum += recordHash(bucket, key, value)
		if visit == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		return visit(bucket, key, value)
	})
	if pages.IsBroken(err) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return sum, err
}

// checkVersion accepts the schemas of etcd up to 3.7, which adds nothing to that of 3.6.
func checkVersion(tx *bbolt.Tx) error {
	meta := tx.Bucket([]byte(Meta))
	if meta == nil || meta.Get([]byte(MetaStorageVersion)) == nil {
		return nil // older than 3.6
	}
	text := string(meta.Get([]byte(MetaStorageVersion)))
	if version, err := semver.NewVersion(text); err != nil || version.Major != 3 || version.Minor > 7 {
		return fmt.Errorf("its storage version is %q, and this kvd reads up to 3.7: run the newer version that wrote it; the file is unchanged", text)
	}
	return nil
}

// adopt completes a file that is new or that another program wrote last. sum is of its records.
func adopt(db *file, sum uint64) error {
	return update(db, func(w *writer) error {
		for _, name := range buckets {
			if _, err := w.tx.CreateBucketIfNotExists([]byte(name)); err != nil {
				return err
			}
		}
		w.sum = sum
		return w.apply(change{Meta, []byte(MetaStorageVersion), []byte(StorageVersion)})
	})
}

// Blank reports whether a file has applied no entry and holds no keys, leases, users or roles.
func Blank(path string) (blank bool, err error) {
	errFilled := errors.New("the file has content")
	_, err = inspect(path, func(bucket, key, value []byte) error {
		hasApplied := Bucket(bucket) == Meta && string(key) == MetaIndex && number(value) > 1
		if hasApplied || slices.Contains([]Bucket{Keys, Leases, Users, Roles}, Bucket(bucket)) {
			return errFilled
		}
		return nil
	})
	if errors.Is(err, errFilled) {
		return false, nil
	}
	return err == nil, err
}
