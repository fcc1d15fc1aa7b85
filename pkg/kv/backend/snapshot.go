package backend

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/bbolt"
)

// Snapshot begins a copy of the file as it is now. Writers go on meanwhile. The caller
// closes it.
func (b *Backend) Snapshot() (*Snapshot, error) {
	if err := b.Damage(); err != nil {
		return nil, err
	}
	db, tx, end, err := b.beginFile()
	if err != nil {
		return nil, fmt.Errorf("cannot start a snapshot: %w", err)
	}
	s := &Snapshot{backend: b, file: db, tx: tx, end: end, Size: tx.Size()}
	err = guarded(func() (err error) {
		meta := tx.Bucket([]byte(Meta))
		s.Index, s.Term = number(meta.Get([]byte(MetaIndex))), number(meta.Get([]byte(MetaTerm)))
		s.ConfState = append([]byte(nil), meta.Get([]byte(MetaConfState))...)
		s.compacted = -1
		if data := meta.Get([]byte(MetaFinishedCompact)); len(data) >= 8 {
			s.compacted = int64(binary.BigEndian.Uint64(data))
		}
		s.Revision = max(s.compacted, 1)
		last, err := lastRevision(tx.Bucket([]byte(Keys)))
		if len(last) >= 8 {
			s.Revision = max(s.Revision, int64(binary.BigEndian.Uint64(last)))
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(b.note(err), end())
	}
	return s, nil
}

// A Snapshot is the whole file as it was after the entry Index.
type Snapshot struct {
	Size        int64
	Revision    int64
	Index, Term uint64
	ConfState   []byte // JSON
	compacted   int64  // the revision; -1 if there was no compaction
	backend     *Backend
	file        *file
	tx          *bbolt.Tx
	end         func() error
}

// WriteTo writes the file's bytes.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) { return s.tx.WriteTo(w) }

// Close lets go of the snapshot.
func (s *Snapshot) Close() error { return s.end() }
