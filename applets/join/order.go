package join

import (
	"bytes"
	"fmt"
)

// orderCheck says when unsorted input is an error.
type orderCheck int

const (
	checkAfterUnpaired orderCheck = iota // inputs in the same order join correctly, sorted or not
	checkAlways
	checkNever
)

// advance drops n lines of a file, and reports once if the next one sorts before them.
func (r *run) advance(file int, lines []row, n int) []row {
	rest := lines[n:]
	checked := r.check == checkAlways || r.check == checkAfterUnpaired && r.sawUnpaired
	if !checked || r.unsorted[file] || len(rest) == 0 {
		return rest
	}
	if bytes.Compare(r.key(file, lines[n-1]), r.key(file, rest[0])) > 0 {
		r.unsorted[file] = true
		r.call.Warn(fmt.Errorf("file %d is not sorted by its join field, at %q", file+1, r.key(file, rest[0])))
	}
	return rest
}
