package backups

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// appendOnly has a backup with a dump for each of some days, and the copies that the trial of each tenth has left.
func appendOnly(keep map[string]int, days int) *shop {
	w := keeping(keep, 0)
	for n := range days {
		dump := fmt.Sprint("dump=", n)
		made := w.backUpAfter(day, db(dump))
		w.listing = append(w.listing, transfer.Snapshot{ID: dump, Group: "shop", Time: w.now.Add(-time.Hour), Tags: []string{"dump-of=db", "cluster=ours", dump}})
		if n%10 == 0 {
			tried := made[0]
			tried.ID, tried.Original, tried.Tags = "tried-"+tried.ID, tried.ID, append(slices.Clone(tried.Tags), "trial=restored")
			w.listing = append(w.listing, tried)
		}
	}
	return w
}

func TestTheOwnerExpiresWholeBackupsWithTheirCopies(t *testing.T) {
	w := appendOnly(map[string]int{"daily": 2}, 33)
	e := ExpiredDespiteForgery(w.listing, "shop", w.now, 0)
	require.ElementsMatch(t, []string{"db1-", "tried-db1-", "web1-", "dump=0", "db2-", "web2-", "dump=1", "db3-", "web3-", "dump=2"}, e.IDs)
	require.Equal(t, 27*3, e.Protected, "all but the last two, and the last that has passed a trial")

	e = ExpiredDespiteForgery(w.listing, "shop", w.now, time.Minute)
	require.Subset(t, e.IDs, Expired(transfer.WithoutOriginals(slices.Clone(w.listing)), Retention{Cluster: "ours", Group: "shop", Project: []string{"db", "web"}}))
	require.Zero(t, e.Protected)
	require.NotContains(t, e.IDs, "db33-")
}

func TestNoForgeryDisplacesABackupThatItsKeepReaches(t *testing.T) {
	const reach = 2 * 31 * day
	displaced := 0
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := appendOnly(map[string]int{"daily": 3, "monthly": 2}, 80)
		genuine, now := slices.Clone(w.listing), w.now
		w.keep["db"], w.keep["web"] = KeepTags(map[string]int{"last": 1}, 0), KeepTags(map[string]int{"last": 1}, 0)
		for n := range 1 + random.IntN(20) {
			forged := genuine[random.IntN(len(genuine))]
			forged.ID, forged.Original = fmt.Sprint("forged", n), []string{"", forged.ID}[random.IntN(2)]
			forged.Time = forged.Time.Add(time.Duration(random.IntN(3)-1) * 100 * day)
			forged.Tags = append(slices.Clone(forged.Tags), []string{"trial=failed", "state=incomplete", "trial=restored"}[random.IntN(3)])
			w.listing = append(w.listing, forged)
			w.backUp(run{skew: time.Duration(random.IntN(200)-100) * day, tags: map[string]string{"db": "trial=restored"}})
		}
		ids := ExpiredDespiteForgery(w.listing, "shop", now, 0).IDs
		for _, s := range genuine {
			isReached := now.Sub(s.Time) < reach
			require.False(t, isReached && slices.Contains(ids, s.ID), "seed %d: %s", seed, s.ID)
		}
		if slices.Contains(ExpiredDespiteForgery(w.listing, "shop", now, time.Nanosecond).IDs, "db79-") {
			displaced++
		}
	}
	require.Positive(t, displaced, "without the protection, these forgeries work")
}
