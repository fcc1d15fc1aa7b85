package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/corebox-os/corebox/pkg/kv/backend/internal/pages"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

// remains stand in for a file that bbolt must not open. The values come from a survey.
type remains struct {
	lock     *os.File
	records  map[Bucket]map[string][]byte // of all buckets but Keys
	versions []*mvcc.Version              // in order
	holes    []string                     // what may be missing or wrong, in words
}

func (r *remains) change(c change) {
	if c.value == nil {
		delete(r.records[c.bucket], string(c.key))
		return
	}
	if r.records[c.bucket] == nil {
		r.records[c.bucket] = map[string][]byte{}
	}
	r.records[c.bucket][string(c.key)] = bytes.Clone(c.value)
}

func (r *remains) each(bucket Bucket, visit func(key, value []byte) error) error {
	for _, key := range slices.Sorted(maps.Keys(r.records[bucket])) {
		if err := visit([]byte(key), r.records[bucket][key]); err != nil {
			return err
		}
	}
	return nil
}

func openRemains(path string, damage error, small, large int64) (*Backend, *remains, error) {
	lock, err := lockFile(path, os.O_RDONLY)
	if err != nil {
		return nil, nil, err
	}
	r := &remains{lock: lock, records: map[Bucket]map[string][]byte{}}
	b := &Backend{path: path}
	b.remains.Store(r)
	b.damage.Store(&damage)
	b.Cache(small, large)
	return b, r, nil
}

// OpenDamaged opens a file that Open has refused with damage, by way of the owner's manifest; the
// empty owner is anybody. Its store is exactly that after the entry Index, but some values cannot be
// read. Nothing can be committed. small and large are as for Cache, which must not be called.
func OpenDamaged(path, owner string, damage error, small, large int64) (*Backend, error) {
	b, r, err := openRemains(path, damage, small, large)
	if err != nil {
		return nil, err
	}
	if err := r.readManifest(b, owner); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// readManifest takes all records from the manifest of a backend, which is to supply the values.
func (r *remains) readManifest(b *Backend, owner string) error {
	file, err := os.Open(b.path + manifestSuffix)
	if err != nil {
		return errNoManifest()
	}
	defer func() { _ = file.Close() }() // it is only read
	gone := map[place]bool{}
	_, _, err = readManifest(file, owner, func(payload []byte) {
		eachChange(payload, func(c change) {
			switch {
			case c.bucket != Keys:
				r.change(c)
			case !isRevision(c.key):
			case c.value == nil:
				gone[placeOf(c.key)] = true
			default:
				r.addAbsent(b, c.key, c.value)
			}
		})
	})
	if err != nil {
		return err
	}
	r.versions = slices.DeleteFunc(r.versions, func(v *mvcc.Version) bool { return gone[place{mod: v.Mod, sub: v.Sub}] })
	mvcc.SortByRevision(r.versions)
	return nil
}

// addAbsent takes a record of the manifest.
func (r *remains) addAbsent(b *Backend, revision, data []byte) {
	var found record
	_ = found.decode(data) // withoutValue has written it
	if v, err := decodeVersion(revision, data, mvcc.NewVersion); err == nil {
		b.values.current().SetAbsent(v, uint32(found.size), uint32(found.sum))
		r.versions = append(r.versions, v)
	}
}

// OpenUnverified is OpenDamaged without a manifest, as a last resort. It takes every record as it
// finds it, so some may be missing, outdated or wrong: see Holes.
func OpenUnverified(path string, small, large int64) (*Backend, error) {
	damage := Check(path)
	if errors.Is(damage, bolterrors.ErrTimeout) {
		return nil, errInUse(path)
	}
	if damage != nil && !errors.Is(damage, ErrDamaged) {
		return nil, damage
	}
	b, r, err := openRemains(path, ErrDamaged, small, large)
	if err != nil {
		return nil, err
	}
	found, err := b.surveyed()
	if err != nil {
		return nil, errors.Join(err, b.Close())
	}
	if damage != nil {
		r.holes = append(r.holes, fmt.Sprintf("%v; without a manifest, wrong values cannot be told from right ones", damage))
	}
	r.collect(b, found)
	isOpen := !bytes.Equal(r.records[Auth][AuthEnabled], []byte{1})
	if damage != nil && isOpen && len(r.records[Users]) > 0 {
		r.holes = append(r.holes, "authentication is off, although there are users: enable it again if it was on")
	}
	return b, nil
}

// collect takes what the links lead to, and fills the gaps between those versions from the survey.
func (r *remains) collect(b *Backend, found *survey) {
	add := func(revision, data []byte) { r.addAbsent(b, revision, withoutValue(nil, data)) }
	var gaps [][2][]byte
	skip := func(bucket, from, to []byte) {
		if bucket != nil && Bucket(bucket) != Keys {
			r.holes = append(r.holes, fmt.Sprintf("records of the bucket %s are lost", bucket))
			return
		}
		if bucket == nil {
			r.holes = append(r.holes, "the leases, users and roles may be lost, and authentication may be off")
		}
		gaps = append(gaps, [2][]byte{bytes.Clone(from), bytes.Clone(to)})
		r.holes = append(r.holes, "writes may be lost "+describeGap(from, to))
	}
	if meta, _ := pages.ReadMeta(found.file, os.Getpagesize()); meta == nil {
		skip(nil, nil, nil)
	} else {
		reader := pages.NewReader(found.file, meta.Size(), meta.PageSize())
		reader.Skip = skip
		_ = reader.Walk(meta.Root(), func(bucket, key, value []byte) error { // only this function could fail it
			if Bucket(bucket) == Keys {
				add(key, value)
			} else {
				r.change(change{Bucket(bucket), key, value})
			}
			return nil
		})
	}
	for _, p := range found.places {
		revision := p.revision()
		holds := func(gap [2][]byte) bool {
			return bytes.Compare(revision, gap[0]) >= 0 && (len(gap[1]) == 0 || bytes.Compare(revision, gap[1]) < 0)
		}
		if !slices.ContainsFunc(gaps, holds) {
			continue
		}
		if data, err := found.read(p); err == nil {
			add(revision, data)
		}
	}
	r.tidy()
}

// tidy leaves versions that a store can be loaded from.
func (r *remains) tidy() {
	mvcc.SortByRevision(r.versions)
	r.versions = slices.CompactFunc(r.versions, func(a, b *mvcc.Version) bool { return a.Mod == b.Mod && a.Sub == b.Sub })
	r.versions = slices.DeleteFunc(r.versions, func(v *mvcc.Version) bool { return len(v.Key()) == 0 })
	for _, v := range r.versions {
		if v.Lease > 0 && r.records[Leases][string(bigEndian(uint64(v.Lease)))] == nil {
			v.Lease = 0
		}
	}
}

func describeGap(from, to []byte) string {
	text := "from the first revision"
	if isRevision(from) {
		text = fmt.Sprint("from revision ", placeOf(from).mod)
	}
	if isRevision(to) {
		return fmt.Sprint(text, " to revision ", placeOf(to).mod)
	}
	return text + " to the last"
}

// Holes says what a backend of OpenUnverified may lack.
func (b *Backend) Holes() []string { return b.remains.Load().holes }

// Salvage writes a new file with what can be read of a backend of OpenDamaged or OpenUnverified.
// view is its store after the changes of last. The history is kept only if all of it can be read.
// Salvage returns the keys that it had to leave out.
func (b *Backend) Salvage(path string, view *mvcc.View, last *Batch) (lost [][]byte, err error) {
	r := b.remains.Load()
	for _, c := range last.changes {
		if c.bucket != Keys {
			r.change(c)
		}
	}
	gone := map[*mvcc.Version]bool{}
	for _, v := range last.deleted {
		gone[v] = true
	}
	versions := slices.DeleteFunc(slices.Concat(r.versions, last.added), func(v *mvcc.Version) bool { return gone[v] })
	if slices.ContainsFunc(versions, isUnreadable) {
		versions = versions[:0]
		for v := range view.Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
			if isUnreadable(v) {
				lost = append(lost, v.Key())
			} else {
				versions = append(versions, v)
			}
		}
		mvcc.SortByRevision(versions)
		r.change(change{Meta, []byte(MetaScheduledCompact), Revision(view.Rev, 0, false)})
		r.change(change{Meta, []byte(MetaFinishedCompact), Revision(view.Rev, 0, false)})
	}
	return lost, r.write(context.Background(), path, versions, buckets, 0, 0)
}

func isUnreadable(v *mvcc.Version) (is bool) {
	defer mvcc.Catch(func(error) { is = true })
	v.Value()
	return false
}

// write makes a file with the versions and the records of some buckets, as of an entry of the log.
func (r *remains) write(ctx context.Context, path string, versions []*mvcc.Version, buckets []Bucket, index, term uint64) (err error) {
	to, err := Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	defer mvcc.Catch(func(cause error) { err = cause })
	batch, size := &Batch{}, 0
	for _, bucket := range buckets {
		for key, value := range r.records[bucket] {
			batch.Put(bucket, []byte(key), value)
		}
	}
	for _, v := range versions {
		batch.PutVersion(v)
		size += v.Size()
		if size < 16<<20 {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := to.Commit(batch, 0, 0); err != nil {
			return err
		}
		batch, size = &Batch{}, 0
	}
	return to.Commit(batch, index, term)
}
