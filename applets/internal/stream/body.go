package stream

import (
	"bytes"
	"io"
)

// A Body is the content of a request, which may have to be sent again. The files in it stay on the disk.
type Body struct {
	parts []*io.SectionReader
	Size  int64
}

// Write appends a copy of p.
func (b *Body) Write(p []byte) (int, error) { return len(p), b.Add(bytes.NewReader(p)) }

// Add appends the rest of r. A file has to stay open. Only what has no known size is read now.
func (b *Body) Add(r io.Reader) error {
	part := Rest(r)
	if part == nil {
		data, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		part = io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	}
	b.parts = append(b.parts, part)
	b.Size += part.Size()
	return nil
}

// Open returns a reader of all parts from their start.
func (b *Body) Open() io.ReadCloser {
	var readers []io.Reader
	for _, part := range b.parts {
		readers = append(readers, io.NewSectionReader(part, 0, part.Size()))
	}
	return io.NopCloser(io.MultiReader(readers...))
}
