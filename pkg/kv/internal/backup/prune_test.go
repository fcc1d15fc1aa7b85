package backup

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/kv/internal/catalog"
)

func TestPruneDeletesOnlyExpiredBackupsOfItsStore(t *testing.T) {
	const other, all = "s1 s2 l1-1 l2-2", "s2 s3 l2-2 l3-3"
	for retention, want := range map[time.Duration]string{0: all, 5 * time.Hour: all, time.Hour: "s3 l3-3"} {
		withSite(t, func(s *site) {
			s.bucket.data["notes.txt"] = []byte("not a backup")
			s.start()
			s.ship(1)
			s.pass(snapshotInterval)
			s.stop()
			s.member.change(func(m *memberState) { m.store++ })
			s.config.Retention = retention
			s.start()
			s.ship(1)
			s.pass(4 * time.Hour)
			s.holds(other + " / " + want)
			s.reports(3, "")
			s.stop()
			if s.bucket.data["notes.txt"] == nil {
				s.t.Error("another file is gone")
			}
		})
	}
}

func TestSweepSparesOtherWritersUploads(t *testing.T) {
	withSite(t, func(s *site) {
		now, longAgo := time.Now(), time.Now().Add(-abandonedAfter-time.Minute)
		name := func(store uint64, kind catalog.Kind, index uint64) string {
			return catalog.Object{Chain: catalog.ChainName(now, store), Kind: kind, First: index, Last: index}.Name()
		}
		spared := map[string]time.Time{"video.mp4": longAgo, name(ownStore, catalog.Log, 1): now, name(ownStore+1, catalog.Snapshot, 1): now}
		s.bucket.unfinished = map[string]time.Time{name(ownStore, catalog.Snapshot, 1): now, name(ownStore+1, catalog.Log, 2): longAgo}
		maps.Copy(s.bucket.unfinished, spared)
		s.start()
		s.stop()
		if !maps.Equal(s.bucket.unfinished, spared) {
			s.t.Errorf("these uploads remain: %q", slices.Sorted(maps.Keys(s.bucket.unfinished)))
		}
	})
}

func TestPruneSweepsAlsoWhereNothingHasBeenShipped(t *testing.T) {
	withSite(t, func(s *site) {
		s.config.Retention = time.Hour
		shipper, chain := NewShipper(s.config, s.member, s.tail), catalog.ChainName(time.Now(), ownStore)
		s.bucket.unfinished = map[string]time.Time{catalog.Object{Chain: chain, Kind: catalog.Log, First: 1, Last: 1}.Name(): time.Now()}
		time.Sleep(abandonedAfter)
		require.NoError(s.t, shipper.prune(s.t.Context(), ownStore))
		require.Len(s.t, s.bucket.unfinished, 1)

		time.Sleep(time.Second)
		s.bucket.data[catalog.Object{Chain: chain, Kind: catalog.Snapshot, First: 1, Last: 1}.Name()] = []byte("without a log")
		require.NoError(s.t, shipper.prune(s.t.Context(), ownStore))
		require.Empty(s.t, s.bucket.unfinished)
		require.Len(s.t, s.bucket.data, 1)
	})
}

// A restrictedBucket has credentials that do not allow a sweep.
type restrictedBucket struct{ *bucket }

func (restrictedBucket) Sweep(context.Context, func(string, time.Time) bool) error { return errAway }

func TestAFailedSweepIsLoggedUnlessItWasCanceled(t *testing.T) {
	withSite(t, func(s *site) {
		entries := logtest.NewLocal(s.config.Log.Logger)
		s.config.Store = restrictedBucket{s.bucket}
		shipper := NewShipper(s.config, s.member, s.tail)
		ctx, cancel := context.WithCancel(s.t.Context())
		shipper.sweep(ctx, ownStore)
		require.Len(s.t, entries.AllEntries(), 1)
		cancel()
		shipper.sweep(ctx, ownStore)
		require.Len(s.t, entries.AllEntries(), 1)
	})
}
