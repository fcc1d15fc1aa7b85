package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// This file brings a lost cluster back into a new one. The record at layout.Recovery names the groups that are still to
// come, so that a repeated command does what is left. recover_groups.go takes one group.

// A RecoveryReport says what has become of each group, in the order of the plan.
type RecoveryReport []RecoveredGroup

// A RecoveredGroup is the result for one application, or for one config for nodes.
type RecoveredGroup struct {
	Name string
	// IsBack says that it has its definitions and its data. It may have a Failure all the same, if a service does not work.
	IsBack  bool
	Failure error // names a way on
}

// Lines returns a sentence for each group.
func (r RecoveryReport) Lines() (lines []string) {
	for _, g := range r {
		switch {
		case g.Failure == nil:
			lines = append(lines, g.Name+" is back")
		case g.IsBack:
			lines = append(lines, fmt.Sprintf("%s is back, but does not work: %v", g.Name, g.Failure))
		default:
			lines = append(lines, fmt.Sprintf("%s is not back: %v", g.Name, g.Failure))
		}
	}
	return lines
}

// Err is nil if all groups are back, and work.
func (r RecoveryReport) Err() error {
	var away, broken, parts []string
	for _, g := range r {
		if !g.IsBack {
			away = append(away, g.Name)
		} else if g.Failure != nil {
			broken = append(broken, g.Name)
		}
	}
	if len(away) > 0 {
		parts = append(parts, "not back: "+strings.Join(away, ", ")+"; the same command brings back what is left")
	}
	if len(broken) > 0 {
		parts = append(parts, "back, but not working: "+strings.Join(broken, ", "))
	}
	if len(parts) == 0 {
		return nil
	}
	return errors.New("the recovery is incomplete; " + strings.Join(parts, "; "))
}

// A recovering is one run of Recover.
type recovering struct {
	*Client
	from   *SavedCluster
	record recoveryRecord
	plan   plan.Recovery
}

// Recover gives a new cluster what a lost one had. It goes on past the failure of a group, which only the report has.
// It can be repeated, and never restores a group that is back.
func (c *Client) Recover(ctx context.Context, from *SavedCluster, o RecoveryOptions) (RecoveryReport, error) {
	r, err := c.beginRecovery(ctx, from, o)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if r.record.revision == 0 {
		if err := r.writeRecovery(ctx, &r.record); err != nil {
			return nil, err
		}
	}
	if r.record.IsRehearsal {
		if err := r.awaitRehearsal(ctx, r.plan.Node); err != nil {
			return nil, err
		}
	}
	if !r.record.HasBase {
		if err := r.restoreBase(ctx, from, r.plan); err != nil {
			return nil, err
		}
		r.record.HasBase = true
		if err := r.writeRecovery(ctx, &r.record); err != nil {
			return nil, err
		}
	}
	sites := siteCheck{Client: r.Client, began: time.Now()}
	report, err := r.bringAllBack(ctx)
	if err != nil {
		return report, err
	}
	if err := r.restoreNotifications(ctx, from.Cluster.Notifications); err != nil { // only now, so that the recovery itself alarms nobody
		return report, err
	}
	for i, g := range report {
		report[i].Failure = sites.judge(ctx, g.Name, g.Failure)
	}
	return report, ctx.Err()
}

// PlanRecovery returns the plan that Recover would follow now. Unlike SavedCluster.Plan, it knows what an earlier run has brought back.
func (c *Client) PlanRecovery(ctx context.Context, from *SavedCluster, o RecoveryOptions) (plan.Recovery, error) {
	r, err := c.beginRecovery(ctx, from, o)
	if err != nil {
		return plan.Recovery{}, err
	}
	r.Close()
	return r.plan, nil
}

// beginRecovery only reads.
func (c *Client) beginRecovery(ctx context.Context, from *SavedCluster, o RecoveryOptions) (r *recovering, err error) {
	own := *c
	own.Words, own.steps = c.Words.OfAppctl(), run.Runner{} // whose commands the owner repairs an application with
	r = &recovering{Client: &own, from: from}
	if err := r.reader().NeedCatalog(ctx); err != nil {
		return nil, err
	}
	r.record, err = r.readRecovery(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.checkRecord(ctx, o); err != nil {
		return nil, err
	}
	isFirst := r.record.revision == 0
	if isFirst {
		now := time.Now().UTC()
		r.record.Recovery = saved.Recovery{Cluster: from.Cluster.ID, Snapshot: from.Snapshot.ID, Time: now, Replaces: from.descent(now), IsRehearsal: o.IsRehearsal}
	}
	to, err := r.successor(o, isFirst)
	if err != nil {
		return nil, err
	}
	r.plan, err = from.plan(to, r.record.Replaces, o)
	if err != nil {
		return nil, err
	}
	for _, g := range r.plan.Groups {
		if isFirst {
			r.record.Pending = append(r.record.Pending, g.Name)
		}
	}
	return r, nil
}

// checkRecord refuses a cluster that has a life of its own, or that is the recovery of another.
func (r *recovering) checkRecord(ctx context.Context, o RecoveryOptions) error {
	if r.record.revision == 0 {
		if len(r.groups().Groups) > 0 || r.groups().Backups != nil {
			return errors.New("this cluster has applications or backups of its own, and a recovery needs a new one")
		}
		return nil
	}
	own, err := transfer.ClusterID(ctx, r.Store)
	switch {
	case err != nil:
		return err
	case r.from.Cluster.ID != r.record.Cluster && r.from.Cluster.ID != own:
		return fmt.Errorf("this cluster is the recovery of another saved cluster; go on with that by --snapshot %.8s", r.record.Snapshot)
	case r.record.IsRehearsal && !o.IsRehearsal:
		return errors.New("this cluster is a rehearsal, and stays one; add --rehearse, or install the server anew for the real recovery")
	case o.IsRehearsal && !r.record.IsRehearsal:
		return errors.New("this cluster is a real recovery; leave --rehearse out")
	}
	return nil
}

func (r *recovering) successor(o RecoveryOptions, isFirst bool) (plan.Successor, error) {
	groups := r.groups()
	name := o.Node
	if len(groups.Nodes) == 1 {
		name = cmp.Or(name, slices.Collect(maps.Keys(groups.Nodes))[0])
	}
	node, exists := groups.Nodes[name]
	if !exists {
		return plan.Successor{}, registry.UnknownError(name)
	}
	to := plan.Successor{
		Name: name, Architecture: o.Architecture, Labels: node.Labels,
		KeepsLabels: r.record.HasBase, HasPeers: len(groups.Nodes) > 1, Back: map[string]bool{},
	}
	for group := range r.from.Cluster.Groups {
		if !isFirst && (!slices.Contains(r.record.Pending, group) || r.hasWorked(group)) {
			revision := groups.InEffect(group)
			to.Back[group] = revision.For(node.Labels) != ""
		}
	}
	return to, nil
}
