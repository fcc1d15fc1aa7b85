package backend

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/reread"
)

// A survey has the places in a damaged file where there seems to be a version. It needs none of
// bbolt's links, so a broken page costs only the values in it.
type survey struct {
	file   *os.File
	places []place // by revision; one may have several
}

type place struct {
	mod, at   int64
	sub, size int32
	tombstone bool
}

// placeOf takes a key for which isRevision holds.
func placeOf(revision []byte) place {
	return place{mod: int64(binary.BigEndian.Uint64(revision)), sub: int32(binary.BigEndian.Uint64(revision[9:]))}
}

func (p place) compare(other place) int {
	return cmp.Or(cmp.Compare(p.mod, other.mod), cmp.Compare(p.sub, other.sub))
}

func (p place) revision() []byte { return Revision(p.mod, p.sub, p.tombstone) }

// newSurvey reads the whole file. Nobody may write to it afterwards.
func newSurvey(path string) (*survey, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err == nil && info.IsDir() {
		return nil, errors.Join(fmt.Errorf("%s is a directory: name the file db in it", path), file.Close())
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	pageSize := os.Getpagesize()
	if meta, _ := pages.ReadMeta(file, pageSize); meta != nil {
		pageSize = meta.PageSize()
	}
	s := &survey{file: file}
	pages.Scan(file, size, pageSize, 18, func(key []byte, at, size int64) {
		if isRevision(key) && size < 1<<31 {
			p := placeOf(key)
			p.tombstone, p.at, p.size = len(key) == 18, at, int32(size)
			s.places = append(s.places, p)
		}
	})
	slices.SortFunc(s.places, place.compare)
	return s, nil
}

func (s *survey) read(p place) ([]byte, error) {
	data := make([]byte, p.size)
	_, err := reread.At(s.file, data, p.at)
	return data, err
}

// value returns nil unless some place has the value with the version's checksum.
func (s *survey) value(v *mvcc.Version) []byte {
	for value := range s.candidates(v.Mod, v.Sub) {
		if v.Matches(value) {
			return value
		}
	}
	return nil
}

// candidates yields what the places of a revision have, right or wrong.
func (s *survey) candidates(mod int64, sub int32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		wanted := place{mod: mod, sub: sub}
		i, _ := slices.BinarySearchFunc(s.places, wanted, place.compare)
		for ; i < len(s.places) && s.places[i].compare(wanted) == 0; i++ {
			var r record
			data, err := s.read(s.places[i])
			if err != nil || r.decode(data) != nil {
				continue
			}
			if !yield(r.value) {
				return
			}
		}
	}
}

// surveyed returns the survey of the damaged file, and makes it the first time.
func (b *Backend) surveyed() (*survey, error) {
	if s := b.survey.Load(); s != nil {
		return s, nil
	}
	b.write.Lock() // for a commit that began before the damage was known
	defer b.write.Unlock()
	if s := b.survey.Load(); s != nil {
		return s, nil
	}
	if b.closed || b.Damage() == nil {
		return nil, errors.New("the file has been closed or replaced")
	}
	s, err := newSurvey(b.path)
	b.survey.Store(s)
	return s, err
}

// dropDamage ends what there is only for a damaged file. The caller holds write.
func (b *Backend) dropDamage() {
	if s := b.survey.Swap(nil); s != nil {
		_ = s.file.Close() // it was only read
	}
	if r := b.remains.Swap(nil); r != nil {
		_ = r.lock.Close()
	}
}
