package backend

import (
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// A version is the same on every member, and each knows the checksum of its value. So one that a
// damaged file has lost can come from any other copy of the store, even a damaged one.

// Borrow sets where the values come from that the file has lost. find fails with mvcc.ErrLost if
// nobody has a value. Call it BEFORE Load.
func (b *Backend) Borrow(find func(*mvcc.Version) ([]byte, error)) { b.borrow = find }

// BorrowFromFiles is Borrow from the databases of members that do not run, and then from logged, which
// has values by key. The caller calls done.
func (b *Backend) BorrowFromFiles(paths []string, logged map[string][][]byte) (done func(), err error) {
	var surveys []*survey
	done = func() {
		for _, s := range surveys {
			_ = s.file.Close() // it was only read
		}
	}
	for _, path := range paths {
		s, err := newSurvey(path)
		if err != nil {
			done()
			return nil, err
		}
		surveys = append(surveys, s)
		if len(s.places) == 0 {
			done()
			return nil, fmt.Errorf("cannot find any key in %s: is it a member's database?", path)
		}
	}
	b.Borrow(func(v *mvcc.Version) ([]byte, error) {
		for _, s := range surveys {
			if value := s.value(v); value != nil {
				return value, nil
			}
		}
		candidates := logged[string(v.Key())]
		if i := slices.IndexFunc(candidates, v.Matches); i >= 0 {
			return candidates[i], nil
		}
		return nil, mvcc.ErrLost
	})
	return done, nil
}

// Lend returns what may be the value of a version, for the caller to check. It borrows nothing. It
// returns none if the value is lost here, and fails if the view of the store has no such version.
func (b *Backend) Lend(view *mvcc.View, key []byte, mod int64, sub int32) (candidates [][]byte, err error) {
	v, _ := view.Get(key, max(mod, view.Compacted)) // nil after an error
	hasVersion := v != nil && v.Mod == mod
	if hasVersion {
		if value, ok := v.InMemory(); ok {
			return [][]byte{value}, nil
		}
		if value, err := b.values.currentSource().readOwn(v); err == nil {
			return [][]byte{value}, nil
		}
	}
	found, err := b.surveyed() // only of a damaged file, which may have what the view has compacted since
	if err == nil {
		candidates = slices.Collect(found.candidates(mod, sub))
	}
	if !hasVersion && len(candidates) == 0 {
		return nil, fmt.Errorf("revision %d is compacted or not applied yet", mod)
	}
	return candidates, err
}
