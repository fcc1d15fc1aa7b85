// Package concat joins strings for the shell and awk, whose scripts collect text with assignments such as s = s x.
// With the operator +, each of those would copy all that the string has so far.
package concat

import "unsafe"

// minSize is the length from which a string gets spare capacity.
const minSize = 512

// A Joiner remembers the spare capacity behind its latest long results. It is for one goroutine, and must not be copied.
type Joiner struct {
	buffers [8][]byte
	oldest  int
}

// Join returns a + b. If a is one of the latest results, it takes time in proportion to b.
func (j *Joiner) Join(a, b string) string {
	if len(a) < minSize || b == "" {
		return a + b
	}
	buffer := j.bufferOf(a)
	if buffer == nil {
		buffer, j.oldest = &j.buffers[j.oldest], (j.oldest+1)%len(j.buffers)
		*buffer = append(make([]byte, 0, len(a)+len(b)+len(a)/8), a...)
	}
	*buffer = append(*buffer, b...) // which changes no byte that a string has
	return unsafe.String(unsafe.SliceData(*buffer), len(*buffer))
}

func (j *Joiner) bufferOf(s string) *[]byte {
	for i, buffer := range &j.buffers {
		if len(buffer) == len(s) && unsafe.SliceData(buffer) == unsafe.StringData(s) {
			return &j.buffers[i]
		}
	}
	return nil
}
