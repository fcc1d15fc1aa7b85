package notify

import (
	"context"
	"maps"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// look needs a quorum. The sender is the first live replica. The store's
// leader would not do: its noded may be the one that has died.
func look(ctx context.Context, store *clientv3.Client) (v view, sender string, err error) {
	cluster, err := overview.Read(ctx, store)
	if err != nil {
		return v, "", err
	}
	groups, err := records.List(ctx, store)
	if err != nil {
		return v, "", err
	}
	rebooting, err := readReboots(ctx, store, cluster.Nodes)
	if err != nil {
		return v, "", err
	}
	sender = lists.First(cluster.Nodes, func(n overview.Node) bool { return n.Replica && n.Status != nil }).Name
	return newView(cluster, groups, rebooting), sender, nil
}

// readReboots deletes the mark of a node that is back, or it would also excuse a crash.
func readReboots(ctx context.Context, store clientv3.KV, nodes []overview.Node) (map[string]bool, error) {
	marks, _, err := registry.Reboots.Fetch(ctx, store)
	if err != nil {
		return nil, err
	}
	rebooting := map[string]bool{}
	for _, mark := range marks {
		name, key := mark.Name, registry.Reboots.At(mark.Name)
		rebooting[name] = !slices.ContainsFunc(nodes, func(n overview.Node) bool {
			return n.Name == name && n.Status != nil && n.Status.BootID != mark.Value
		})
		if !rebooting[name] {
			_ = keyspace.Commit(ctx, store, []keyspace.Condition{key.Unchanged(mark.Revision)}, key.Delete()) // the next look tries again
		}
	}
	return rebooting, nil
}

func newView(cluster overview.Cluster, groups []rollout.Status, rebooting map[string]bool) view {
	v := view{findings: map[string]sighting{}, down: map[string]bool{}, all: cluster.Findings(groups), deploying: map[string]bool{}, stable: map[string]int{}}
	changing, awaitsReboot := map[string]bool{}, map[string]bool{} // nodes, and groups
	for _, n := range cluster.Nodes {
		v.down[n.Name] = n.Status == nil
		v.lacksReplica = v.lacksReplica || n.Replica && n.Status == nil
		if n.Status != nil {
			changing[n.Name] = n.IsStopping() || strings.HasPrefix(n.Status.Update, "trial")
		}
	}
	for _, g := range groups {
		v.deploying[g.Name], v.stable[g.Name] = !g.Settled(), g.Stable.Number
		for _, m := range g.Members {
			changing[m.Node] = changing[m.Node] || m.Standing == rollout.Applying
			awaitsReboot[g.Name] = awaitsReboot[g.Name] || rebooting[m.Node]
		}
	}
	v.addUpgrades(cluster.Upgrades.Statuses())
	for _, f := range v.all {
		isInFlux := changing[f.Node] && !v.down[f.Node] && f.Severity == finding.Problem
		groupAwaitsReboot := f.Node == "" && awaitsReboot[f.Application]
		seen := sighting{Finding: f, excused: f.MayPass || isInFlux || rebooting[f.Node] || groupAwaitsReboot}
		switch {
		case f.Severity == finding.Pending:
		case f.Kind == webhookTopic: // it is over by the time a message arrives
		case f.Kind == finding.Upgrade && f.Name == upgrades.WaitingName && f.Stage == 0: // a release is meant to wait for its review
		case f.Kind == finding.Health: // one check must not hide the next
			for _, check := range f.Checks {
				seen.Remedy.Next, _ = f.Next()
				seen.Kind, seen.Name, seen.Cause = finding.HealthCheck, check, "it fails"
				v.findings[seen.ID()] = seen
			}
		default:
			v.findings[f.ID()] = seen
		}
	}
	return v
}

// mergeFailedImages counts the warning that a tag points to a failed image as part of the group's
// failed rollout, which it accompanies or outlasts. One that was reported by itself keeps its own end.
func (v view) mergeFailedImages(sent record) {
	for subject, f := range maps.Clone(v.findings) {
		if !f.HasFailedImage || sent.isOpen(subject) {
			continue
		}
		cause := finding.Finding{Kind: finding.Rollout, Subject: finding.Subject{Application: f.Application}}.ID()
		switch {
		case v.findings[cause].Stage > 0:
			delete(v.findings, subject)
		case sent.isOpen(cause) && sent[cause].Stage > 0:
			delete(v.findings, subject)
			v.findings[cause] = f // which only keeps it open
		}
	}
}
