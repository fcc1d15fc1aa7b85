package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
)

// Check reads the whole of a file that is not in use. It fails with ErrDamaged if the structure
// or the checksum is wrong, and refuses a newer storage version. The file is not changed.
func Check(path string) error {
	_, err := inspect(path)
	return err
}

// inspect is Check, and also returns the sum of the records.
func inspect(path string) (sum uint64, err error) {
	db, err := Read(path)
	if err != nil {
		return 0, err
	}
	raw, err := os.Open(path)
	if err != nil {
		return 0, errors.Join(err, db.Close())
	}
	var fetching sync.WaitGroup
	fetching.Go(func() { readAhead(path) })
	defer fetching.Wait()
	err = db.View(func(tx *bbolt.Tx) error {
		reader := pages.NewReader(raw, tx.Size(), db.Info().PageSize)
		if sum, err = sumRecords(context.Background(), tx, reader); err != nil {
			return err
		}
		if err := reader.CheckFreelist(uint64(tx.ID())); err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return cmp.Or(checkVersion(tx), checkSum(tx, sum))
	})
	if err != nil {
		err = fmt.Errorf("cannot open %s: %w", path, err)
	}
	return sum, errors.Join(err, raw.Close(), db.Close())
}

// Verify is Check for the open file. Writers go on meanwhile.
func (b *Backend) Verify(ctx context.Context) (err error) {
	b.write.Lock() // so that both handles are of the same file
	raw, err := os.Open(b.path)
	if err != nil {
		b.write.Unlock()
		return err
	}
	defer func() { err = errors.Join(err, raw.Close()) }()
	tx, end, err := b.begin()
	b.write.Unlock()
	if err != nil {
		return err
	}
	sum, err := sumRecords(ctx, tx, pages.NewReader(raw, tx.Size(), tx.DB().Info().PageSize))
	if err == nil {
		err = checkSum(tx, sum)
	}
	return errors.Join(err, end())
}

func sumRecords(ctx context.Context, tx *bbolt.Tx, reader *pages.Reader) (sum uint64, err error) {
	err = reader.Walk(uint64(tx.Cursor().Bucket().Root()), func(bucket, key, value []byte) error {
		sum += recordHash(bucket, key, value)
		return ctx.Err()
	})
	if err != nil && ctx.Err() == nil {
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

// AcceptDamage gives a file with a wrong checksum a right one, whatever its records now say.
// A file with a damaged structure stays unreadable.
func AcceptDamage(path string) error {
	sum, err := inspect(path)
	if !errors.Is(err, errChecksum) {
		return err
	}
	db, err := bbolt.Open(path, 0o600, options())
	if err != nil {
		return err
	}
	return errors.Join(adopt(db, sum), db.Close())
}

// adopt completes a file that is new or that another program wrote last. sum is of its records.
func adopt(db *bbolt.DB, sum uint64) error {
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
	b, err := OpenReadOnly(path)
	if err != nil {
		return false, err
	}
	err = b.view(func(tx *bbolt.Tx) error {
		meta := tx.Bucket([]byte(Meta))
		filled := func(name Bucket) bool {
			bucket := tx.Bucket([]byte(name))
			if bucket == nil {
				return false
			}
			first, _ := bucket.Cursor().First()
			return first != nil
		}
		blank = (meta == nil || number(meta.Get([]byte(MetaIndex))) <= 1) && !slices.ContainsFunc([]Bucket{Keys, Leases, Users, Roles}, filled)
		return nil
	})
	return blank, errors.Join(err, b.Close())
}
