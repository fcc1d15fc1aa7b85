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

// advance reads the next line of a file, and reports once if it sorts before the last one.
func (r *run) advance(in *input) {
	last := r.key(in.file, in.line)
	r.read(in)
	checked := r.check == checkAlways || r.check == checkAfterUnpaired && r.sawUnpaired
	if !checked || r.unsorted[in.file] || !in.hasLine {
		return
	}
	if next := r.key(in.file, in.line); bytes.Compare(last, next) > 0 {
		r.unsorted[in.file] = true
		r.call.Warn(fmt.Errorf("file %d is not sorted by its join field, at %q", in.file+1, next))
	}
}
