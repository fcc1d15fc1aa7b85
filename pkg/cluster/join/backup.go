package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/server"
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
	point := b.Point
	if point.Store == 0 {
		stores, err := backups.Stores(ctx, point)
		if err != nil {
			return "", err
		}
		chosen, err := chooseStore(stores, !point.Time.IsZero(), func(store snapshot.Range) (bool, error) {
			return hasCluster(ctx, backups, snapshot.Point{Revision: point.Revision, Time: point.Time, Store: idOf(store)}, o.Member)
		})
		if err != nil {
			return "", err
		}
		point.Store = idOf(chosen)
	}
	reached, err := backups.Restore(ctx, point, o)
	return fmt.Sprintf("revision %d of %s, from the backups of store %x", reached.Revision, reached.Time.UTC().Format(time.RFC3339), point.Store), err
}

// idOf returns 0 for the zero range.
func idOf(store snapshot.Range) uint64 {
	id, _ := strconv.ParseUint(store.Store, 16, 64)
	return id
}

// chooseStore returns the store to restore, among those that have the point, or the zero range if
// there is none. Nodes that share a config also back up the stores that they have before they join,
// so most may be no cluster's. A restore continues beyond all revisions before it, which orders a
// cluster's stores. Where that does not decide, or the clocks disagree with it, the operator must.
func chooseStore(stores []snapshot.Range, byTime bool, hasCluster func(snapshot.Range) (bool, error)) (snapshot.Range, error) {
	if len(stores) == 0 {
		return snapshot.Range{}, nil // the restore says what is wrong
	}
	highest := slices.MaxFunc(stores, func(a, b snapshot.Range) int { return cmp.Compare(a.To.Revision, b.To.Revision) })
	wasRestored := highest.From.Revision >= revisionBump
	var rivals []snapshot.Range
	for _, store := range stores {
		earlier := store.To.Revision < highest.From.Revision && !store.To.Time.After(highest.To.Time)
		superseded := wasRestored && earlier && !byTime
		if store == highest || superseded {
			continue
		}
		found, err := hasCluster(store)
		if err != nil {
			return store, fmt.Errorf("cannot tell whether store %s has the cluster, so choose a store with --store-id: %w", store.Store, err)
		}
		if found {
			rivals = append(rivals, store)
		}
	}
	if len(rivals) == 0 {
		return highest, nil
	}
	found, err := hasCluster(highest)
	if err != nil {
		return highest, fmt.Errorf("cannot tell whether store %s has the cluster, so choose a store with --store-id: %w", highest.Store, err)
	}
	// A store with more writes may be a node's own. But it may also have lost its cluster, and then
	// an older one would be a silent step back.
	isNodesOwn := !found && !wasRestored && !highest.To.Time.After(rivals[0].To.Time)
	if isNodesOwn && len(rivals) == 1 {
		return rivals[0], nil
	}
	choices := ""
	for _, store := range append([]snapshot.Range{highest}, rivals...) {
		choices += fmt.Sprintf("\n  %s, up to revision %d of %s", store.Store, store.To.Revision, store.To.Time.UTC().Format(time.RFC3339))
	}
	return highest, fmt.Errorf("several stores may be the cluster's, and a clock may have been wrong; choose one with --store-id:%s", choices)
}

// hasCluster unpacks a store in the member's directory, and leaves nothing there.
func hasCluster(ctx context.Context, backups *snapshot.Backups, p snapshot.Point, member server.Config) (bool, error) {
	errFound := errors.New("it has a cluster")
	_, err := backups.Restore(ctx, p, snapshot.Options{Member: member, Inspect: func(keys snapshot.Keys) error {
		_, err := readCluster(keys)
		return cmp.Or(err, errFound)
	}})
	if errors.Is(err, errFound) || errors.Is(err, errNoCluster) {
		return errors.Is(err, errFound), nil
	}
	return false, err
}
