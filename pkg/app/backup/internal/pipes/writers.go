// Package pipes has the writers that pass on the output of restic and of dumps.
package pipes

import (
	"bytes"
	"io"
)

type CountingWriter struct {
	io.Writer
	Bytes     int64
	HasFailed bool
}

func (w *CountingWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	w.Bytes, w.HasFailed = w.Bytes+int64(n), w.HasFailed || err != nil
	return n, err
}

// Lines passes on the lines that have text, shortened.
type Lines struct {
	Each func(string)
	rest []byte
}

func (l *Lines) Write(p []byte) (int, error) {
	const longest = 1000
	for _, b := range p {
		if b != '\n' {
			l.rest = append(l.rest, b)[:min(len(l.rest)+1, longest)]
			continue
		}
		if line := bytes.TrimSpace(l.rest); len(line) > 0 {
			l.Each(string(line))
		}
		l.rest = l.rest[:0]
	}
	return len(p), nil
}
