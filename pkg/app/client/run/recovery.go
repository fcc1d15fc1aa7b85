package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has all that a recovery writes to the store, besides the groups and its journal.

// Owe stores the debts of a loss in the place of those that an earlier command has stored. The debts of other losses stay.
func (r Runner) Owe(ctx context.Context, loss string, debts datarecord.Groups) error {
	for _, name := range slices.Sorted(maps.Keys(debts)) {
		all := datarecord.Group{}
		maps.Copy(all, r.groups().Unpaid(name))
		maps.DeleteFunc(all, func(_ string, debt datarecord.Service) bool { return debt.Loss == loss })
		maps.Copy(all, debts[name])
		write := records.Owed.At(name).Put(all)
		if len(all) == 0 {
			write = records.Owed.At(name).Delete()
		}
		if err := keyspace.Commit(ctx, r.Status.Store, nil, write); err != nil {
			return fmt.Errorf("cannot record which data of %s has to be restored: %w", name, err)
		}
	}
	return r.groups().Refresh(ctx)
}

// Forgive deletes the debts of an application that the owner has given up.
func (r Runner) Forgive(ctx context.Context, name string) error {
	if err := records.Owed.At(name).Remove(ctx, r.Status.Store); err != nil {
		return fmt.Errorf("cannot record that no data of %s has to be restored: %w", name, err)
	}
	return nil
}

// RestoreBase writes what the groups of a saved cluster need. The setting for backups comes LAST: with it the cluster begins
// to save itself. A secret or a destination that the owner has set after an interruption stays.
func (r Runner) RestoreBase(ctx context.Context, from savedcluster.Cluster, setting project.ClusterBackup, p plan.Recovery) error {
	if err := r.restoreEvents(ctx, from.Events); err != nil {
		return err
	}
	if err := r.restoreSettings(ctx, from.Settings); err != nil {
		return fmt.Errorf("cannot restore the cluster's settings: %w", err)
	}
	if from.Upgrades != nil { // what the owner has ordered after an interruption stays
		if err := keyspace.Key[[]byte](layout.UpgradeOrders).Create(ctx, r.Status.Store, from.Upgrades); err != nil {
			return fmt.Errorf("cannot restore the strategy of upgrades: %w", err)
		}
	}
	if len(p.Labels) > 0 {
		if err := r.Relabel(ctx, func(n *registry.Node) error { return n.Grant(p.Labels, nil) }, p.Node); err != nil {
			return err
		}
	}
	if err := r.restoreOthers(ctx, p); err != nil {
		return fmt.Errorf("cannot record the other lost nodes: %w", err)
	}
	for _, name := range slices.Sorted(maps.Keys(from.Secrets)) {
		if err := r.restoreSecret(ctx, from, name, slices.Contains(p.Reselected, name)); err != nil {
			return fmt.Errorf("cannot restore the secret %s: %w", name, err)
		}
	}
	if err := r.restoreCopied(ctx, from); err != nil { // BEFORE a group lists a revoked SSH key again
		return err
	}
	if err := r.restoreEntries(ctx, from.Entries); err != nil {
		return fmt.Errorf("cannot restore your entries in the store: %w", err)
	}
	if r.groups().Backups != nil {
		return nil
	}
	setting.SavesCluster = true
	return r.Writer.SetBackups(ctx, r.groups(), &setting)
}

// restoreOthers makes them members that are down. Their journals keep their labels if somebody removes them.
// They get addresses that lead nowhere, because a new server may have an old address, and so does the real cluster beside a rehearsal.
func (r Runner) restoreOthers(ctx context.Context, p plan.Recovery) error {
	address := netip.MustParseAddr("240.0.0.0") // reserved by RFC 1112
	if r.groups().Nodes[p.Node].Address.Is6() {
		address = netip.MustParseAddr("100::") // discarded by RFC 6666
	}
	for _, n := range p.Others {
		address = address.Next()
		n.Address = address
		journal := keyspace.Key[succession.CommandJournal](succession.ReplaceLost.JournalKey(n.Name))
		if err := journal.Create(ctx, r.Status.Store, succession.CommandJournal{Lost: n}); err != nil {
			return err
		}
		if err := registry.Nodes.At(n.Name).Create(ctx, r.Status.Store, n); err != nil {
			return err
		}
	}
	return nil
}

// restoreEvents does not let a damaged list hold up the applications.
func (r Runner) restoreEvents(ctx context.Context, text json.RawMessage) error {
	var saved []events.Event
	if text != nil && json.Unmarshal(text, &saved) != nil {
		r.Warn("the saved cluster's events are damaged, and do not come back")
		return nil
	}
	return events.Restore(ctx, r.Status.Store, saved)
}

// restoreCopied writes the keys that the store lacks.
func (r Runner) restoreCopied(ctx context.Context, from savedcluster.Cluster) error {
	for _, row := range layout.Table() {
		if row.Saving != layout.Copied {
			continue
		}
		values, what := from.CopyOf(row)
		for name, value := range *values {
			if err := keyspace.Key[[]byte](row.Key+name).Create(ctx, r.Status.Store, value); err != nil {
				return fmt.Errorf("cannot restore %s: %w", what, err)
			}
		}
	}
	return nil
}

func (r Runner) restoreSettings(ctx context.Context, text json.RawMessage) error {
	var then registry.Settings
	if err := json.Unmarshal(text, &then); err != nil {
		return err
	}
	_, err := authority.New(r.Status.Store).Configure(ctx, func(now *registry.Settings) {
		then.Replicas, then.Reserved, then.TakenOver = now.Replicas, now.Reserved, now.TakenOver
		*now = then
	})
	return err
}

func (r Runner) restoreSecret(ctx context.Context, from savedcluster.Cluster, name string, isReselected bool) error {
	then, err := from.Secret(name)
	if err != nil {
		return err
	}
	if isReselected {
		then.Selector, _ = rollout.ParseSelector(plan.RestoredLabel + "=true") // it is valid
	}
	_, err = secret.Set(ctx, r.Status.Store, name, time.Now(), func(now *secret.Secret) error {
		if now.Version == "" {
			*now = then
		}
		return nil
	})
	return err
}

func (r Runner) restoreEntries(ctx context.Context, entries []savedcluster.Entry) error {
	batches, err := succession.Batches(entries)
	if err != nil {
		return err
	}
	for _, batch := range batches {
		writes := lists.Map(batch, func(e savedcluster.Entry) keyspace.Write { return keyspace.Key[[]byte](e.Key).Put(e.Value) })
		if err := keyspace.Commit(ctx, r.Status.Store, nil, writes...); err != nil {
			return err
		}
	}
	return nil
}

// SetSaved stores a group that waits for other lost nodes.
func (r Runner) SetSaved(ctx context.Context, g *plan.GroupRecovery) error {
	if err := r.Writer.SetSaved(ctx, r.groups(), g); err != nil {
		return err
	}
	return r.groups().Refresh(ctx)
}

// InheritSites makes a site that gives no answer a problem, although the cluster's proxy has never seen it answer.
func (r Runner) InheritSites(ctx context.Context, group string) error {
	return records.PutInheritedSites(ctx, r.Status.Store, group, r.groups().InEffect(group).Routes)
}

// RestoreNotifications takes their saved settings, or nil.
func (r Runner) RestoreNotifications(ctx context.Context, text json.RawMessage) error {
	if text == nil {
		return nil
	}
	var then notifyconf.Settings
	if json.Unmarshal(text, &then) != nil { // json's error may quote a token
		return errors.New("the saved cluster has invalid settings for notifications")
	}
	if err := notifyconf.Restore(ctx, r.Status.Store, then); err != nil {
		return fmt.Errorf("cannot restore the notifications: %w", err)
	}
	return nil
}
