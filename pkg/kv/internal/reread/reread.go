// Package reread gives a disk a second chance, so that the readers of the database and the log do not
// take one failed read for damage.
package reread

import (
	"errors"
	"io"
)

// At is file.ReadAt, repeated once from where it has failed.
func At(file io.ReaderAt, data []byte, offset int64) (int, error) {
	n, err := file.ReadAt(data, offset)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	more, err := file.ReadAt(data[n:], offset+int64(n))
	return n + more, err
}
