//go:build !client

package clustersaver

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// This file notices that another cluster has been restored in the place of this one. It only tells the owner.

// A replacement is the key layout.Replaced. The zero value stands for none.
type replacement struct {
	at       time.Time
	revision int64
}

// isReplaced counts only what was found in the present destination.
func (v view) isReplaced() bool { return v.IsOn() && v.replaced.revision > v.Revision }

// replacedAt returns the zero time unless another cluster in a listing descends from this one, under any ID that it has had.
// The successor of an earlier ID must have saved since that ended here. Otherwise it may be this store, before a second restore.
func (v view) replacedAt(all []transfer.Snapshot, now time.Time) time.Time {
	own := append([]savedcluster.Ancestor{{ID: v.cluster}}, v.ancestors(now)...)
	ended := savedcluster.Times(own)
	for _, a := range own {
		others := slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool {
			_, isOwn := ended[s.Tag(transfer.ClusterTag)]
			return isOwn || s.Time.Before(a.Time)
		})
		if at := savedcluster.ReplacedAt(others, a.ID); !at.IsZero() {
			return at
		}
	}
	return time.Time{}
}

// noteReplacement stores what a listing says. A replacement ends with another setting, or when its recovery was given up.
// A listing without the successor does not end it, because each replica may have its own directory.
func (v view) noteReplacement(ctx context.Context, store clientv3.KV, all []transfer.Snapshot) error {
	standing := savedcluster.WithoutGivenUp(all)
	at := v.replacedAt(standing, time.Now())
	isOver := at.IsZero() && !v.replacedAt(all, time.Now()).IsZero()
	if v.isReplaced() && !isOver || at.IsZero() && v.replaced.revision == 0 {
		return nil
	}
	if at.IsZero() {
		return v.commit(ctx, store, records.Replaced.Delete())
	}
	return v.commit(ctx, store, records.Replaced.Put(at))
}

// commit writes nothing, and does not fail, if the setting has changed since the view.
func (v view) commit(ctx context.Context, store clientv3.KV, writes ...keyspace.Write) error {
	_, err := keyspace.Request(ctx, store, []keyspace.Condition{runs.Setting.Unchanged(v.Revision)}, writes...)
	return err
}

// replacementFindings returns the problem for one of the replicas that save.
func (v view) replacementFindings(node string) []finding.Finding {
	if !v.isReplaced() || slices.Index(v.Savers(v.Cache), node) != 0 {
		return nil
	}
	cause := "another cluster was restored in the place of this one at " + runs.Format(v.replaced.at) +
		"; the applications and jobs here still run, and no restore takes their new backups unasked"
	remedy := finding.Suggest("turn these servers off or, to keep them, give them a destination of their own with %s", finding.Appctl("backups", "", "DESTINATION"))
	remedy.Next = finding.Appctl("ls", "")
	return []finding.Finding{{Kind: "replaced", Cause: cause, Remedy: remedy}}
}
