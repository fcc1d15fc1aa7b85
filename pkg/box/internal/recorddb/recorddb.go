// Package recorddb keeps JSON records in bbolt so that two versions of corebox can take
// turns with one file, as they do in an update and a rollback. The container engine and the
// image store use it.
//
// Adding a field or a bucket is compatible and keeps the format number: older code
// preserves both. Any other change needs a new number, which must not be written while the
// other slot holds a version that does not know it.
package recorddb

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/bbolt"
)

const metaBucket, formatKey = "meta", "format"

// Open opens or creates a database of a format, and refuses any other without changing it.
// A database with records but no number has format 1.
func Open(path string, format int) (*bbolt.DB, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second})
	if err != nil {
		return nil, err
	}
	want := strconv.Itoa(format)
	found, stamped := want, false
	err = db.View(func(tx *bbolt.Tx) error {
		if meta := tx.Bucket([]byte(metaBucket)); meta != nil {
			found, stamped = string(meta.Get([]byte(formatKey))), true
		} else if first, _ := tx.Cursor().First(); first != nil {
			found = "1"
		}
		return nil
	})
	switch {
	case err != nil:
	case found != want:
		err = fmt.Errorf("%s has format %q and this version of corebox reads format %d; run the version that wrote it", path, found, format)
	case !stamped:
		err = db.Update(func(tx *bbolt.Tx) error {
			meta, err := tx.CreateBucket([]byte(metaBucket))
			if err != nil {
				return err
			}
			return meta.Put([]byte(formatKey), []byte(want))
		})
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
