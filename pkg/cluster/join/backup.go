package join

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/snapshot"
)

// A Backup is where a cluster is restored from.
type Backup struct {
	// Location is a file of `kvctl snapshot save`, or the absolute path or s3:// URL of kvd's backups.
	Location   string
	Identities []string // files with age's private keys
	Point      snapshot.Point
}

var errNoCluster = errors.New("the backup has no cluster")

// restore makes a data directory, and says what it holds. o.Inspect may return errNoCluster.
func (b Backup) restore(ctx context.Context, o snapshot.Options) (string, error) {
	info, err := os.Stat(b.Location)
	if err == nil && !info.IsDir() {
		if len(b.Identities) > 0 || b.Point != (snapshot.Point{}) {
			return "", fmt.Errorf("%s is a snapshot file, which is not encrypted and has only one state", b.Location)
		}
		err := snapshot.Restore(b.Location, o)
		if errors.Is(err, snapshot.ErrNoChecksum) {
			return "", fmt.Errorf("%s is truncated, compressed or not a file of 'kvctl snapshot save'; for continuous backups, give their directory", b.Location)
		}
		return "the snapshot " + b.Location, err
	}
	backups, err := snapshot.OpenBackups(b.Location, b.Identities)
	if err != nil {
		return "", err
	}
	ranges, err := backups.List(ctx)
	if err != nil {
		return "", err
	}
	var reached snapshot.Restored
	point := b.Point
	for _, store := range candidates(ranges, b.Point) {
		point.Store = store
		reached, err = backups.Restore(ctx, point, o)
		if !errors.Is(err, errNoCluster) {
			break
		}
	}
	return fmt.Sprintf("revision %d of %s, from the backups of store %x", reached.Revision, reached.Time.UTC().Format(time.RFC3339), point.Store), err
}

// candidates returns the stores to try, the most recently written first. Nodes that share a config
// also back up the stores that they have before they join, so the first may be no cluster's. The
// list ends with the store that has the highest revision: if that has no cluster, it has lost it,
// and an older store would be a silent step back.
func candidates(ranges []snapshot.Range, p snapshot.Point) []uint64 {
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r snapshot.Range) bool { return !covers(r, p) })
	if p.Store != 0 || len(ranges) == 0 {
		return []uint64{p.Store} // the restore says what is wrong
	}
	slices.SortStableFunc(ranges, func(a, b snapshot.Range) int { return b.To.Time.Compare(a.To.Time) })
	last := 0
	for i, r := range ranges {
		if r.To.Revision > ranges[last].To.Revision {
			last = i
		}
	}
	var stores []uint64
	for _, r := range ranges[:last+1] {
		store, _ := strconv.ParseUint(r.Store, 16, 64) // List has formatted it
		if !slices.Contains(stores, store) {
			stores = append(stores, store)
		}
	}
	return stores
}

func covers(r snapshot.Range, p snapshot.Point) bool {
	switch {
	case p.Revision != 0:
		return r.From.Revision <= p.Revision && p.Revision <= r.To.Revision
	case !p.Time.IsZero():
		return !p.Time.Before(r.From.Time) && !p.Time.After(r.To.Time)
	}
	return true
}
