package dbfile

import (
	"context"
	"errors"
	"io"
	"os"
)

const maxPageSize = 64 << 10

// errForeign says that SQLite would refuse the journal. Nothing of it has been applied.
var errForeign = errors.New("it does not fit the database")

// A database is a file that a journal is applied to.
type database struct{ *os.File }

// apply folds one journal. For exists, see rollBack.
func (db database) apply(ctx context.Context, suffix string, journal *io.SectionReader, exists func(name string) bool) error {
	info, err := db.Stat()
	if err != nil || info.Size() == 0 { // SQLite discards the journals of an empty database
		return err
	}
	switch suffix {
	case walSuffix:
		return checkpoint(ctx, db, journal)
	case rollbackSuffix:
		return rollBack(ctx, db, journal, exists)
	}
	return errForeign
}

// admit refuses a size that the database cannot reach with the bytes that a journal brings.
func (db database) admit(size, brought int64) error {
	info, err := db.Stat()
	if err != nil {
		return err
	}
	if size > info.Size()+brought+maxPageSize { // the page with the locks is never written
		return errForeign
	}
	return nil
}

func isPageSize(size int64) bool { return isPowerOfTwo(size, 512, maxPageSize) }

func isPowerOfTwo(size, least, most int64) bool {
	return size >= least && size <= most && size&(size-1) == 0
}

// unlessEnd drops the error that marks the end of what is valid in a journal.
func unlessEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
