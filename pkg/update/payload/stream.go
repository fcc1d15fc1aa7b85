package payload

import (
	"context"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// A part is the start of a file. Patches see an image as one stream of parts, each padded
// with zeros to whole blocks.
type part struct {
	name string
	size int64
}

func (p part) padded() int64 { return (p.size + verity.Block - 1) &^ (verity.Block - 1) }

// parts is what a payload carries. Of the hash tree that is only the superblock.
func (img Image) parts() []part {
	parts := []part{{rootFile, img.Root.Size}, {verityFile, verity.Block}, {ukiFile, img.UKI.Size}}
	if img.Loader.Size > 0 {
		parts = append(parts, part{loaderFile, img.Loader.Size})
	}
	return parts
}

func totalSize(parts []part) (size int64) {
	for _, p := range parts {
		size += p.padded()
	}
	return size
}

// A target distributes the stream over the files.
type target struct {
	ctx     context.Context
	parts   []part
	files   [4]File // in the order of parts
	dirty   [4]bool
	written int64
}

func (t *target) Write(data []byte) (int, error) {
	if err := t.ctx.Err(); err != nil {
		return 0, err
	}
	size := int64(len(data))
	if size > totalSize(t.parts)-t.written {
		return 0, corrupt("it yields more than the image's size")
	}
	at := t.written // of data, from the start of the part
	for i, p := range t.parts {
		if lo, hi := max(at, 0), min(at+size, p.size); lo < hi {
			if _, err := t.files[i].WriteAt(data[lo-at:hi-at], lo); err != nil {
				return 0, fmt.Errorf("cannot write %s: %w", p.name, err)
			}
			t.dirty[i] = true
		}
		at -= p.padded()
	}
	t.written += size
	return len(data), nil
}

func (t *target) sync() error {
	for i, p := range t.parts {
		if t.dirty[i] {
			if err := t.files[i].Sync(); err != nil {
				return fmt.Errorf("cannot sync %s: %w", p.name, err)
			}
			t.dirty[i] = false
		}
	}
	return nil
}

// A source is the old root followed by the old UKI.
type source [2]*io.SectionReader

func newSource(h header, root, uki *io.SectionReader) (source, error) {
	s := source{root, uki}
	for i, p := range []part{{"root", int64(h.OldRoot)}, {"UKI", int64(h.OldUKI)}} {
		tooShort := s[i] == nil || s[i].Size() < p.size
		if p.size > 0 && tooShort {
			return s, corrupt("it is a delta and needs an old %s of %d bytes", p.name, p.size)
		}
		s[i] = io.NewSectionReader(s[i], 0, p.size)
	}
	return s, nil
}

func (s source) ReadAt(p []byte, off int64) (n int, err error) {
	for _, r := range s {
		if want := int(min(int64(len(p)-n), r.Size()-off)); want > 0 {
			got, err := r.ReadAt(p[n:n+want], off)
			n += got
			if got < want {
				return n, err
			}
		}
		off = max(0, off-r.Size())
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
