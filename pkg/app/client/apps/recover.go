package apps

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads the facts of `nodectl install --restore`.

// PlanRestore makes the plan for a server in no cluster. answering names the places at which the old cluster responds.
// The caller shows the procedure's Recovery, and then heeds the plan's refusal.
func PlanRestore(from *SavedCluster, o RecoveryOptions, answering []string, withoutDisks ...string) (p *Procedure, err error) {
	p = &Procedure{from: from, options: o, answering: answering, withoutDisks: withoutDisks}
	f := p.restoreFacts()
	f.Recovery, err = from.Plan(plan.Successor{Name: o.Node, Architecture: o.Architecture}, o)
	f.Debts, f.OwnDebts = p.debts(f)
	p.Recovery, p.Plan = f.Recovery, succession.MakeRestore(f)
	return p, err
}

// PlanRestore is for a cluster that an earlier command has started, and knows what that has brought back.
func (c *Client) PlanRestore(ctx context.Context, from *SavedCluster, o RecoveryOptions, answering []string, withoutDisks ...string) (*Procedure, error) {
	p := &Procedure{client: c, from: from, options: o, answering: answering, withoutDisks: withoutDisks}
	return p, p.planRestore(ctx)
}

// Begin takes only the steps of a recovery that keep other commands from starting a service without its data.
func (p *Procedure) Begin(ctx context.Context, c *Client) error {
	p.client = c
	if err := p.planRestore(ctx); err != nil {
		return err
	}
	return p.takeAll(ctx, nil, succession.Stage{Actions: []succession.Action{succession.Owe, succession.WriteJournal}})
}

// RecoveryJournal has no Snapshot unless the cluster comes from a recovery.
func (c *Client) RecoveryJournal(ctx context.Context) (succession.CommandJournal, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return readJournal(ctx, c.Store, succession.Restore.JournalKey(""))
}

func (p *Procedure) restoreFacts() succession.RestoreFacts {
	records := datarecord.Groups{}
	for name, g := range p.from.Cluster.Groups {
		records[name] = g.Places
	}
	return succession.RestoreFacts{
		SavedID: p.from.Cluster.ID, SavedTime: p.from.Snapshot.Time, IsRehearsal: p.options.IsRehearsal, As: p.options.As, Answering: p.answering,
		Groups: map[string]succession.GroupState{}, Records: records, WithoutDisks: p.withoutDisks,
	}
}

// debts returns the Debts and the OwnDebts of some facts, and sets the Disks of their groups.
func (p *Procedure) debts(f succession.RestoreFacts) (debts, ownDebts datarecord.Groups) {
	debts, ownDebts = datarecord.Groups{}, datarecord.Groups{}
	for _, g := range f.Recovery.Groups {
		state, isKnown := f.Groups[g.Name]
		if isKnown && state.IsBack() || state.IsUnrestored {
			continue
		}
		all, own := f.Recovery.Debts(g, f.Loss(), f.Records[g.Name], p.from.Unlisted[g.Name] != nil)
		g.Disks = all.WithoutDisks(p.withoutDisks).Disks()
		if len(all) > 0 || state.Owes {
			debts[g.Name] = all
		}
		if !maps.EqualFunc(all, own, func(a, b datarecord.Service) bool { return len(a.Places) == len(b.Places) }) {
			ownDebts[g.Name] = own
		}
	}
	return debts, ownDebts
}

func (p *Procedure) planRestore(ctx context.Context) (err error) {
	c, f := p.client, p.restoreFacts()
	p.unrestored = nil
	if err := c.reopen(ctx); err != nil {
		return err
	}
	p.journal, err = c.RecoveryJournal(ctx)
	if err != nil {
		return err
	}
	f.OwnID, err = transfer.ClusterID(ctx, c.Store)
	if err != nil {
		return err
	}
	groups := c.groups()
	f.Journal, f.IsInUse = p.journal, !p.options.HasFounded && (len(groups.Groups) > 0 || groups.Backups != nil)
	isFirst := p.journal.Revision == 0
	if isFirst {
		now := time.Now().UTC()
		p.journal.Recovery = savedcluster.Recovery{Cluster: f.SavedID, Snapshot: p.from.Snapshot.ID, Time: now, Replaces: p.from.descent(now), IsRehearsal: f.IsRehearsal}
		p.journal.As = f.As
	}
	to, err := p.successor()
	if err != nil {
		return err
	}
	for name := range p.from.Cluster.Groups {
		f.Groups[name] = p.readGroupState(name)
		if f.Groups[name].IsBack() {
			to.Back[name] = !groups.InEffect(name).For(to.Labels).IsZero()
		}
	}
	f.Recovery, err = p.from.Plan(to, p.options)
	if err != nil {
		return err
	}
	for _, g := range f.Recovery.Groups {
		state, isKnown := f.Groups[g.Name]
		g.IsRemoved = isKnown && state.IsRemoved()
		if isFirst {
			p.journal.Pending = append(p.journal.Pending, g.Name)
		}
		if p.isUnrestored(ctx, f, g) {
			p.unrestored = append(p.unrestored, g.Name)
			f.Groups[g.Name] = p.readGroupState(g.Name)
			g.IsBack, g.Obstacle = false, succession.Unrestored(g.Name)
		}
	}
	f.Debts, f.OwnDebts = p.debts(f)
	p.Recovery, p.Plan = f.Recovery, succession.MakeRestore(f)
	return nil
}

func (p *Procedure) successor() (plan.Successor, error) {
	nodes, name := p.client.groups().Nodes, p.options.Node
	if len(nodes) == 1 {
		name = cmp.Or(name, slices.Collect(maps.Keys(nodes))[0])
	}
	node, exists := nodes[name]
	if !exists {
		return plan.Successor{}, registry.UnknownError(name)
	}
	return plan.Successor{
		Name: name, Architecture: p.options.Architecture, Labels: node.Labels,
		KeepsLabels: p.journal.HasBase, HasPeers: len(nodes) > 1 && p.options.As == "", Back: map[string]bool{},
	}, nil
}

// readGroupState goes by the catalog as it was last refreshed.
func (p *Procedure) readGroupState(name string) succession.GroupState {
	groups := p.client.groups()
	now := groups.InEffect(name)
	selects := func(n registry.Node) bool { return !now.For(n.Labels).IsZero() }
	state := succession.GroupState{IsPending: p.journal.Revision == 0 || p.journal.IsPending(name), HasRevision: now.Digest != ""}
	latest, run := groups.Groups[name].Latest(), groups.Rollouts[name]
	state.IsRolling = !latest.Is(run.Target) || run.Phase == rollout.Rolling
	state.IsDeleted = latest.Number > 0 && latest.Digest == ""
	isStranded := func(s project.Placement) bool { return s.DataNode.Node == p.options.As && groups.IsLost(s.DataNode) }
	state.Owes = len(p.unpaid(name)) > 0 || slices.ContainsFunc(now.Services, isStranded)
	state.IsUnrestored = slices.Contains(p.unrestored, name)
	state.IsIdle = state.HasRevision && len(now.Services) == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(groups.Nodes)), selects)
	return state
}

// unpaid leaves out the debts that wait for the replacement of another node.
func (p *Procedure) unpaid(name string) datarecord.Group {
	debts := p.client.groups().Unpaid(name)
	maps.DeleteFunc(debts, func(_ string, debt datarecord.Service) bool { return plan.IsAbsent(debt.Loss) && debt.Loss != p.Old.ID })
	return debts
}

func (p *Procedure) restoreBase(ctx context.Context) error {
	if err := p.client.runner().RestoreBase(ctx, p.from.Cluster, p.from.Setting, p.Recovery); err != nil {
		return err
	}
	p.journal.HasBase = true
	return p.writeJournal(ctx)
}

func (p *Procedure) endPending(ctx context.Context, name string) error {
	if !p.journal.IsPending(name) {
		return nil
	}
	p.journal.EndPending(name)
	return p.writeJournal(ctx)
}
