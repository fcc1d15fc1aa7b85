// Package etcdwal reads the log in a data directory of etcd 3: what the members had agreed
// on and the store's own file may not hold yet. Package restore takes such directories over.
// Our own log is another one (package wal).
package etcdwal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// ErrDamaged says that the log holds something that etcd never wrote like that.
var ErrDamaged = errors.New("the WAL is corrupt")

// Entries returns the entries behind the one with the index after, in order and without a
// gap, as far as the log in dir goes. A write that power cut short at the very end is left
// out: etcd had not told anybody of it.
func Entries(dir string, after uint64) ([]*raftpb.Entry, error) {
	segments, err := find(dir, after+1)
	if err != nil {
		return nil, err
	}
	r := &reader{after: after}
	for i, name := range segments {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		if err := r.segment(data, i == len(segments)-1); err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", filepath.Join(dir, name), err)
		}
	}
	return r.entries, nil
}

// find returns the names of the segments that may have the entry index and later ones. A
// name is the number of the segment and the index it begins with, both in hexadecimal.
func find(dir string, index uint64) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	if err != nil {
		return nil, err
	}
	slices.Sort(files)
	var names []string
	var last uint64
	for _, file := range files {
		name := filepath.Base(file)
		var number, begins uint64
		if _, err := fmt.Sscanf(strings.TrimSuffix(name, ".wal"), "%016x-%016x", &number, &begins); err != nil {
			return nil, fmt.Errorf("invalid WAL segment name %s", file)
		}
		if len(names) > 0 && number != last+1 {
			return nil, fmt.Errorf("%w: segment %d is missing in %s", ErrDamaged, last+1, dir)
		}
		if begins <= index {
			names = names[:0] // all before it is older
		}
		names, last = append(names, name), number
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("cannot find a WAL in %s", dir)
	}
	return names, nil
}

// A reader collects entries from segments.
type reader struct {
	after   uint64
	crc     uint32 // over all records since the first segment
	begun   bool
	entries []*raftpb.Entry
}

func (r *reader) segment(data []byte, last bool) error {
	for offset := 0; ; {
		rec, next, err := decode(data, offset)
		if err == nil && rec != nil {
			err = r.check(rec)
		}
		switch {
		case err != nil && last && torn(data, offset):
			return nil
		case err != nil:
			return fmt.Errorf("offset %d: %w", offset, err)
		case rec == nil:
			return nil
		}
		if rec.kind == entryRecord {
			if err := r.entry(rec.data); err != nil {
				return fmt.Errorf("offset %d: %w", offset, err)
			}
		}
		offset = next
	}
}

// check compares the sum over everything so far. A segment begins with that of the one
// before.
func (r *reader) check(rec *record) error {
	if rec.kind == sumRecord {
		if r.begun && rec.crc != r.crc {
			return fmt.Errorf("%w: the segment does not follow the previous one", ErrDamaged)
		}
		r.crc, r.begun = rec.crc, true
		return nil
	}
	sum := checksum(r.crc, rec.data)
	if sum != rec.crc {
		return fmt.Errorf("%w: checksum mismatch", ErrDamaged)
	}
	r.crc = sum
	return nil
}

// entry adds an entry. It takes the place of one with the same index and of all behind
// that: another leader had not known them.
func (r *reader) entry(data []byte) error {
	e := &raftpb.Entry{}
	if err := proto.Unmarshal(data, e); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if e.GetIndex() <= r.after {
		r.entries = nil
		return nil
	}
	place := e.GetIndex() - r.after - 1
	if place > uint64(len(r.entries)) {
		return fmt.Errorf("%w: entry %d follows entry %d", ErrDamaged, e.GetIndex(), r.after+uint64(len(r.entries)))
	}
	r.entries = append(r.entries[:place], e)
	return nil
}
