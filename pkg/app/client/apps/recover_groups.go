package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file takes the groups of a recovery, each through the plan of any other verb.

func (p *Procedure) restoreGroup(ctx context.Context, step succession.Step) error {
	c, g := p.client, p.Recovery.Find(step.Group)
	if step.Debts != nil && p.Report.Awaited(step) == "" {
		if err := c.runner().Owe(ctx, step.Loss, step.Debts); err != nil {
			return err
		}
	}
	if state := p.readGroupState(g.Name); state.IsPending && state.IsRolling && !state.IsIdle { // an interrupted command has stored it
		failure := c.runner().Follow(ctx, g.Name, c.groups().Groups[g.Name].Latest().Number)
		if err := c.groups().Refresh(ctx); err != nil {
			return err
		}
		if p.readGroupState(g.Name).IsBack() && failure != nil {
			return fmt.Errorf("%w; %s shows more", failure, c.Words.Quote("status", g.Name))
		}
	}
	if p.readGroupState(g.Name).IsBack() {
		return c.judgeAgain(ctx, g.Name)
	}
	if err := p.Report.Obstacle(step); err != nil {
		return err
	}
	if err := p.loadBlobs(ctx, g.Name); err != nil {
		return err
	}
	if len(g.LostNodes) > 0 && c.groups().Rollouts[g.Name].Stable.Digest == "" {
		err := c.runner().SetSaved(ctx, g)
		if err != nil || p.readGroupState(g.Name).IsBack() { // otherwise it also has data on this node
			return err
		}
	}
	if p.readGroupState(g.Name).HasRevision {
		g.KeepData(datarecord.Paid(g.Name, p.journal.Cluster, c.groups().Places))
		g.KeepData(c.groups().Restored(ctx, g.Name)) // the node's receipt may be late
	}
	change, err := p.propose(ctx, plan.Intent{Verb: plan.Restore, Application: g.Name, Node: p.Recovery.Node, Saved: g, NoWait: g.IsIdle})
	if err != nil {
		return err
	}
	err = c.Run(ctx, change)
	if err != nil && !errors.Is(err, errcode.NoDisk) && len(g.Sources) > 0 && c.groups().Refresh(ctx) == nil && !p.readGroupState(g.Name).IsBack() {
		return fmt.Errorf("%w; this command tries again when you repeat it, and takes another snapshot of the data with --data-from ID", err)
	}
	return err
}

// awaitedNodes returns the nodes of a lost fleet that have a config or a service which no other node has.
func (c *Client) awaitedNodes(name string) (awaited []string) {
	r := c.groups().InEffect(name)
	if len(r.Services) == 0 {
		r.Services = make([]project.Placement, 1) // a config goes by the selector alone
	}
	isBack := func(node string) bool { return !plan.IsAbsent(c.groups().Nodes[node].ID) }
	for _, s := range r.Services {
		if nodes := c.groups().NodesFor(r.Selector, s); !s.Once && !slices.ContainsFunc(nodes, isBack) {
			awaited = lists.AppendNew(awaited, nodes...)
		}
	}
	return awaited
}

// judgeAgain keeps a repeated command from calling an application back that does not work.
func (c *Client) judgeAgain(ctx context.Context, name string) error {
	if stopped := c.groups().InEffect(name).GivenUp; len(stopped) > 0 {
		return fmt.Errorf("it runs without %s, which failed to start; repair the data with %s, and then run %s",
			strings.Join(stopped, ", "), c.Words.Quote("run", name, stopped[0], "COMMAND"), c.Words.Quote("start", name))
	}
	return c.judgeAsItIs(ctx, name)
}

// judgeAsItIs fails unless the services of the revision in effect work, or cannot work yet.
func (c *Client) judgeAsItIs(ctx context.Context, name string) error {
	if len(c.awaitedNodes(name)) > 0 {
		return nil
	}
	change := &facts.Change{Intent: plan.Intent{Verb: plan.Restore, Application: name, Words: c.Words}}
	if err := c.reader().ReadStates(ctx, change); err != nil {
		return err
	}
	expected := plan.Plan{Application: name}
	expected.Health.Services = change.Now.NamesWhere(plan.Service.KeepsRunning)
	return c.runner().Judge(ctx, change, expected, time.Now())
}

// startHeld starts the clients that had to wait for a later group.
func (p *Procedure) startHeld(ctx context.Context, step succession.Step) error {
	if !p.journal.IsPending(step.Group) { // so whatever is stopped, the owner has stopped
		return nil
	}
	if err := p.client.groups().Refresh(ctx); err != nil {
		return err
	}
	held := succession.HeldServices(p.Recovery.Find(step.Group), p.client.groups().InEffect(step.Group).Stopped)
	if len(held) == 0 {
		return p.endPending(ctx, step.Group)
	}
	if server := p.Report.Awaited(step); server != "" {
		return fmt.Errorf("its services %v stay stopped until %s is back; then run this command again", held, server)
	}
	change, err := p.propose(ctx, plan.Intent{Verb: plan.Start, Application: step.Group, Services: held})
	if err != nil {
		return err
	}
	if err := p.client.Run(ctx, change); err != nil {
		return err
	}
	return p.endPending(ctx, step.Group)
}

// findDueJobs counts up to the revision from which on the new node runs the jobs.
func (p *Procedure) findDueJobs(ctx context.Context, step succession.Step) ([]succession.DueJob, error) {
	groups := p.client.groups()
	current, err := groups.Current(ctx, step.Group)
	if err != nil {
		return nil, fmt.Errorf("cannot tell which of its jobs were due: %w", err)
	}
	until := groups.InEffect(step.Group).Time
	all := groups.Groups[step.Group].Revisions
	first := slices.IndexFunc(all, func(r rollout.Revision) bool { return groups.WasDone(step.Group, r) }) // a failed attempt has run no job
	if p.Plan.Command == succession.Restore && first >= 0 {
		until = all[first].Time
	}
	return succession.DueJobs(current.Services, step.DataTime, until), nil
}

// backUp proves that the new node can write to the destination, and gives the next loss a backup of this cluster.
func (p *Procedure) backUp(ctx context.Context, name string) error {
	if err := p.client.reopen(ctx); err != nil {
		return err
	}
	current, err := p.client.groups().Current(ctx, name)
	if err != nil {
		return err
	}
	services, isNeeded := succession.ToBackUp(current.Services)
	if !isNeeded {
		return nil
	}
	p.client.Say(name + ": taking a backup")
	quiet := *p.client // it only warns, so that the results of the recovery stay in sight
	quiet.Say, quiet.steps = func(string) {}, run.Runner{}
	defer quiet.Close()
	change, err := quiet.Propose(ctx, plan.Intent{Verb: plan.BackUp, Application: name, Services: services, Yes: true})
	if err != nil {
		return err
	}
	return quiet.Run(ctx, change)
}

// propose asks nothing, because the operator has agreed to the plan of the whole recovery.
func (p *Procedure) propose(ctx context.Context, i plan.Intent) (*Change, error) {
	c := p.client
	i.Yes, i.NoBackup = true, true
	change, err := c.Plan(ctx, i)
	if err != nil {
		return nil, err
	}
	c.sayEach("", change.facts.Notes)
	c.ShowWarnings(change)
	if change.Refusal != nil {
		return nil, change.Refusal
	}
	c.showFindings("", change.Plan)
	change.isConsented = true
	return change, nil
}

// loadBlobs has a replica take a group's built images and large files from the destination. The other replicas copy them from there.
func (p *Procedure) loadBlobs(ctx context.Context, name string) error {
	c, g := p.client, p.from.Cluster.Groups[name]
	if len(g.Blobs) == 0 {
		return nil
	}
	replica := p.Recovery.Node
	for _, other := range slices.Sorted(maps.Keys(c.groups().Live)) {
		if !c.groups().Nodes[replica].Replica {
			replica = other
		}
	}
	request := transfer.Request{Verb: transfer.LoadBlobs, Services: savedcluster.Services(p.from.Setting), Snapshot: g.Snapshot, Blobs: map[string][]string{name: g.Blobs}}
	sessions := nodeapi.Sessions{Transport: c.Nodes, Catalog: c.groups(), Say: c.Say}
	if _, err := sessions.Call(ctx, name, replica, request); err != nil {
		return fmt.Errorf("cannot get its built images and large files: %w", err)
	}
	return nil
}
