//go:build !client

package clustersaver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cron"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads the state that a replica goes by, and decides what is due and what is wrong.

const (
	// upkeepInterval is less than a day, so that a daily save has it each time.
	upkeepInterval = 23 * time.Hour
	firstRetry     = 30 * time.Second
)

// A view is the store at one revision.
type view struct {
	*records.Cache
	cluster string                // the store's ID
	setting project.ClusterBackup // with its credentials
	records.Saving
	replaced replacement
}

// look asks a quorum, so that a replica that is cut off saves no old state as the newest.
func look(ctx context.Context, store clientv3.KV) (view, error) {
	v := view{Cache: records.New()}
	// A damaged setting saves nothing, and the applications' backups report it. A damaged replacement counts all the same.
	c := keyspace.NewCopy(records.Replaced.Into(&v.replaced.at), keyspace.Key[project.ClusterBackup](keys.BackupsAccess).Into(&v.setting))
	saving, err := records.LoadSaving(ctx, store, c)
	if err != nil {
		return v, err
	}
	v.Saving, v.cluster, v.replaced.revision = saving, fmt.Sprintf("%x", c.Cluster), c.Revision(layout.Replaced)
	if v.IsOn() {
		v.Ranges = []keyspace.Range{registry.Nodes.Range(), registry.Live.Range()}
		err = v.Load(ctx, store)
	}
	v.Loaded = c.Loaded
	return v, err
}

// isScheduled reports whether a time of the setting's schedule has come since the last scheduled save.
func isScheduled(setting project.ClusterBackup, last, now time.Time) bool {
	if last.Sub(now) > time.Hour { // a clock was wrong
		return true
	}
	if setting.PrefersHourly {
		return !last.Truncate(time.Hour).Add(time.Hour).After(now)
	}
	schedule, err := cron.Parse(setting.When())
	return err == nil && !schedule.Next(last).After(now)
}

// awaitsRetry reports whether a failed attempt was too recent for the next. The pause doubles up to runs.RetryDelay.
func awaitsRetry(r savedcluster.Record, now time.Time) bool {
	return r.Failures > 0 && now.Sub(r.Tried).Abs() < min(firstRetry<<min(r.Failures-1, 10), runs.RetryDelay)
}

// isOvertaken reports whether another replica has saved to the same repository since a node did.
func (v view) isOvertaken(node string, now time.Time) bool {
	for _, r := range v.Records {
		if r.Setting == v.Revision && r.Time.After(v.Records[node].Time) && r.Time.Before(now) {
			return !v.setting.IsInDirectory()
		}
	}
	return false
}

// ancestors adds the earlier IDs of a store that was restored or recovered, whose snapshots are not another cluster's.
func (v view) ancestors(now time.Time) (formerly []savedcluster.Ancestor) {
	for _, r := range v.Records {
		formerly = append(formerly, r.Formerly...)
	}
	for _, r := range v.Records {
		formerly = append(formerly, savedcluster.Ancestor{ID: r.Cluster, Time: now.UTC().Truncate(time.Second)})
	}
	slices.SortFunc(formerly, func(a, b savedcluster.Ancestor) int { return cmp.Or(cmp.Compare(a.ID, b.ID), a.Time.Compare(b.Time)) })
	formerly = slices.CompactFunc(formerly, func(a, b savedcluster.Ancestor) bool { return a.ID == b.ID })
	return slices.DeleteFunc(formerly, func(a savedcluster.Ancestor) bool { return a.ID == "" || a.ID == v.cluster })
}

func newFinding(severity finding.Severity, cause string) finding.Finding {
	f := finding.Finding{Kind: finding.Backup, Subject: finding.Subject{Name: "of the cluster"}, Severity: severity, Cause: cause}
	f.Remedy.Next = finding.Appctl("backups", "")
	return f
}

// findings returns what a node has to say of its own saves.
func (v view) findings(node string) []finding.Finding {
	r, hasRecord := v.Records[node]
	one := func(severity finding.Severity, cause string) []finding.Finding {
		return []finding.Finding{newFinding(severity, cause)}
	}
	savers := v.Savers(v.Cache)
	switch {
	case hasRecord && v.Setting != nil && !v.Setting.SavesCluster:
		return one(finding.Warning, "the cluster no longer saves itself, because an earlier release has set the destination; set it again")
	case !slices.Contains(savers, node):
	case r.Failures == 1: // the retry may succeed
		return one(finding.Pending, "the last run has failed: "+r.Failure)
	case r.Failures > 1:
		return one(finding.Problem, "the last run has failed: "+r.Failure)
	case node == savers[0] && v.HasNoPlace(savers):
		return one(finding.Warning, v.NoPlace())
	case len(r.Gaps) > 0:
		return one(finding.Warning, r.Gaps[0])
	case r.Images.Failure != "" && len(r.Images.Lacking) > 0:
		return one(finding.Warning, "it lacks images, so a recovery needs their registries: "+r.Images.Failure)
	}
	return nil
}
