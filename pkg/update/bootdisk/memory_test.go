package bootdisk_test

import (
	"bytes"
	"maps"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const page = 4096

// A write is that of one sector, or of a part of one.
type write struct {
	at   int64
	data []byte
}

// memory is a sparse disk that logs its writes.
type memory struct {
	sector  int
	pages   map[int64]*[page]byte // shared between clones, never changed in place
	flushed [][]write             // what each Sync made durable
	pending []write

	corrupt    func(data []byte)      // changes what is written
	unreadable func(data []byte) bool // fails a read
}

func (m *memory) clone() *memory { return &memory{sector: m.sector, pages: maps.Clone(m.pages)} }

func (m *memory) ReadAt(b []byte, at int64) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), int(page-at%page))
		if p := m.pages[at/page]; p != nil {
			copy(rest, p[at%page:])
		} else {
			clear(rest[:n])
		}
		rest, at = rest[n:], at+int64(n)
	}
	if m.unreadable != nil && m.unreadable(b) {
		return 0, syscall.EIO
	}
	return len(b), nil
}

func (m *memory) WriteAt(b []byte, at int64) (int, error) {
	for rest := bytes.Clone(b); len(rest) > 0; {
		w := write{at, rest[:min(len(rest), m.sector-int(at%int64(m.sector)))]}
		if m.corrupt != nil {
			m.corrupt(w.data)
		}
		m.apply(w)
		m.pending = append(m.pending, w)
		rest, at = rest[len(w.data):], at+int64(len(w.data))
	}
	return len(b), nil
}

func (m *memory) apply(writes ...write) *memory {
	for _, w := range writes {
		p := new([page]byte)
		if old := m.pages[w.at/page]; old != nil {
			*p = *old
		}
		copy(p[w.at%page:], w.data)
		if m.pages[w.at/page] = p; *p == [page]byte{} {
			delete(m.pages, w.at/page)
		}
	}
	return m
}

func (m *memory) Sync() error {
	if len(m.pending) > 0 {
		m.flushed, m.pending = append(m.flushed, m.pending), nil
	}
	return nil
}

func (m *memory) writes() []write { return append(slices.Concat(m.flushed...), m.pending...) }

func (m *memory) Close() error { return nil }

func (m *memory) Exclusive(_ bool, use func() error) error { return use() }

// export writes a range of the disk to a sparse file.
func (m *memory) export(t *testing.T, start, size int64) string {
	t.Helper()
	f, err := os.CreateTemp(t.TempDir(), "disk")
	require.NoError(t, err)
	require.NoError(t, f.Truncate(size))
	for i, p := range m.pages {
		if at := i*page - start; at >= 0 && at < size {
			_, err := f.WriteAt(p[:], at)
			require.NoError(t, err)
		}
	}
	require.NoError(t, f.Close())
	return f.Name()
}
