package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"filippo.io/age"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/kv/internal/backup"
	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

// Backups are the continuous backups that kvd has written to its --backup-url. No method changes them.
type Backups struct {
	reader      backup.Reader
	badSnapshot *func(error) // see OnBadSnapshot; may be nil
}

// OpenBackups takes a location as --backup-url does, and files with age's private keys.
func OpenBackups(location string, identityFiles []string) (*Backups, error) {
	store, err := objects.Open(location)
	if err != nil {
		return nil, fmt.Errorf("invalid location of backups: %w", err)
	}
	b := &Backups{reader: backup.Reader{Store: store}}
	for _, path := range identityFiles {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("cannot read the identity: %w", err)
		}
		identities, err := age.ParseIdentities(bytes.NewReader(text))
		if err != nil {
			return nil, fmt.Errorf("cannot read the identity %s, which must be a file of age-keygen: %w", path, err)
		}
		b.reader.Identities = append(b.reader.Identities, identities...)
	}
	return b, nil
}

// OnBadSnapshot sets who is told of each snapshot that a restore goes around.
func (b *Backups) OnBadSnapshot(tell func(cause error)) { b.badSnapshot = &tell }

// Scratch returns the directory in which Verify needs space for one database.
func (*Backups) Scratch() string { return backup.Scratch() }

// ErrScratch says that Verify has stopped because it could not write there.
var ErrScratch = backup.ErrScratch

// A Moment is a state of the store.
type Moment struct {
	Revision int64     `json:"revision"`
	Time     time.Time `json:"time"`
}

// A Range is a part of a cluster's history of which every moment can be restored.
type Range struct {
	Store     string `json:"store_id"` // in hexadecimal; a store that is restored or starts empty has a new one
	Chain     string `json:"chain"`    // the directory of its objects
	From      Moment `json:"from"`
	To        Moment `json:"to"`
	Snapshots int    `json:"snapshots"`
	Bytes     int64  `json:"bytes"`
	Encrypted bool   `json:"encrypted"`
}

// List returns the ranges, and those of one store in the order of their revisions. It goes by the
// names of the objects, and needs no key.
func (b *Backups) List(ctx context.Context) ([]Range, error) {
	all, err := backup.List(ctx, b.reader.Store)
	if err != nil {
		return nil, err
	}
	ranges := []Range{}
	for _, c := range chainsOf(all) {
		for _, span := range c.Spans() {
			ranges = append(ranges, rangeOf(c, span))
		}
	}
	return ranges, nil
}

func chainsOf(all []*catalog.History) (chains []*catalog.Chain) {
	return lists.FlatMap(all, func(h *catalog.History) []*catalog.Chain { return h.Chains })
}

// Stores returns one range for each store that has a point, from its first snapshot to its last write.
func (b *Backups) Stores(ctx context.Context, p Point) ([]Range, error) {
	all, err := backup.List(ctx, b.reader.Store)
	if err != nil {
		return nil, err
	}
	var stores []Range
	for _, h := range all {
		wanted := p.Store == 0 || p.Store == h.Store
		if wanted && len(h.Snapshots) > 0 && h.Covers(catalog.Point(p), b.reader.Labels(ctx)) {
			first, end := h.Snapshots[0], h.End()
			stores = append(stores, Range{Store: fmt.Sprintf("%x", h.Store), From: Moment{first.Revision, first.Time}, To: Moment{end.Revision, end.Time}})
		}
	}
	return stores, nil
}

func rangeOf(c *catalog.Chain, span catalog.Span) Range {
	r := Range{
		Store: fmt.Sprintf("%x", c.Store), Chain: c.Name, Encrypted: span.From.Encrypted,
		From: Moment{span.From.Revision, span.From.Time}, To: Moment{span.To.Revision, span.To.Time},
	}
	for _, o := range c.Objects() {
		if o.Last < span.From.Last || o.Last > span.To.Last {
			continue
		}
		r.Bytes += o.Size
		if o.Kind == catalog.Snapshot {
			r.Snapshots++
		}
	}
	return r
}

// Verify reads all objects that it has a key for, and returns their number and what is missing,
// truncated or altered, also within the database of a snapshot. The error then names the others.
func (b *Backups) Verify(ctx context.Context) (count int, problems []error, err error) {
	all, err := backup.List(ctx, b.reader.Store)
	if err != nil {
		return 0, nil, err
	}
	if len(all) == 0 {
		return 0, nil, errors.New("there are no backups")
	}
	var locked []error
	for _, c := range chainsOf(all) {
		found, err := b.reader.Verify(ctx, catalog.Find(all, c.Store), c)
		count, problems = count+found.Read, append(problems, found.Problems...)
		if err != nil {
			return count, problems, err
		}
		locked = append(locked, found.Locked)
	}
	return count, problems, errors.Join(locked...)
}

// Gaps describes the revisions between the ranges of each store, which cannot be restored.
func (b *Backups) Gaps(ctx context.Context) (gaps []string, err error) {
	all, err := backup.List(ctx, b.reader.Store)
	for _, h := range all {
		for _, gap := range h.Gaps() {
			gaps = append(gaps, fmt.Sprintf("store %x has a gap: %v", h.Store, gap))
		}
	}
	return gaps, err
}

// A Point selects what to restore. The zero value is the newest state.
type Point struct {
	Revision int64     // the last state that had this revision
	Time     time.Time // or the state at this time
	Store    uint64    // if not 0, only this store's backups count
}

// Restored says what a restore has made.
type Restored struct {
	Moment          // of the old store
	Continues int64 // the revision of the new one
}
