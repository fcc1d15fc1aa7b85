package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is the one runner for the plans of package succession. Each step can be repeated.

// A Workstation does what needs SSH or the operator's contexts.
type Workstation interface {
	// Connect makes a new connection, because the last one may have led through a node that has restarted or left since.
	Connect(ctx context.Context, use func(context.Context, *Client) error) error
	// Take takes a step whose action IsOnWorkstation. After succession.Install, it calls Procedure.Installed.
	Take(p *Procedure, step succession.Step) error
}

// A Procedure is one run of `nodectl replace`, with or without --lost, or of `nodectl install --restore`.
type Procedure struct {
	Plan   succession.Plan
	Report succession.Report
	// Old and New are the nodes of a replacement. New has only a name until it is installed.
	Old, New registry.Node
	// Recovery is the plan for the groups of a saved cluster.
	Recovery plan.Recovery

	client      *Client // of the present stage
	journal     succession.CommandJournal
	sites       siteCheck
	failedMoves []error

	// These are for a replacement.

	request   Replacement
	facts     succession.Facts
	survey    succession.Survey // with --lost
	hasLooked bool              // at DNS, before the first move
	told      []string          // the domains whose records the operator was asked to change

	// These are for a saved cluster.

	from         *SavedCluster
	options      RecoveryOptions
	answering    []string
	withoutDisks []string // see succession.RestoreFacts
	unrestored   []string // see succession.GroupState
	movedDomains []string // see run.Runner
}

// Installed takes the name of the node that the server has become.
func (p *Procedure) Installed(name string) { p.request.New, p.request.IsPending = name, false }

// Run takes the steps. It goes on past the failure of one application, and then fails with succession.ErrIncomplete or
// before the old node would go.
func (p *Procedure) Run(ctx context.Context, w Workstation) error {
	for _, stage := range p.Plan.Command.Stages() {
		if err := p.runStage(ctx, w, stage); err != nil {
			return err
		}
	}
	return p.Report.Err()
}

func (p *Procedure) runStage(ctx context.Context, w Workstation, stage succession.Stage) error {
	if !stage.Connects() {
		return p.takeAll(ctx, w, stage)
	}
	return w.Connect(ctx, func(ctx context.Context, c *Client) error {
		p.client, p.sites = c, siteCheck{client: c, began: time.Now()}
		if err := p.planAgain(ctx); err != nil {
			return errors.Join(append(p.failedMoves, err)...)
		}
		p.movedDomains = append(p.movedDomains, p.Plan.Domains...) // a later plan lacks those that have moved
		c.movedDomains = p.movedDomains
		return p.takeAll(ctx, w, stage)
	})
}

func (p *Procedure) planAgain(ctx context.Context) error {
	switch p.Plan.Command {
	case succession.ReplaceLost:
		return p.planLost(ctx)
	case succession.Restore:
		return p.planRestore(ctx)
	}
	if err := p.awaitGroups(ctx); err != nil { // an earlier stage or an interrupted command may have left a rollout
		return err
	}
	return p.planReplacement(ctx)
}

func (p *Procedure) takeAll(ctx context.Context, w Workstation, stage succession.Stage) error {
	steps, refusal := p.Plan.StepsOf(stage)
	if err := errors.Join(append(p.failedMoves, refusal)...); err != nil {
		return err
	}
	for _, step := range steps {
		if text := p.Plan.Text(step); text != "" {
			p.client.Say("step: " + text)
		}
		var err error
		switch {
		case step.Action.IsOnWorkstation():
			err = w.Take(p, step)
		case step.Group != "":
			err = p.takeForGroup(ctx, step)
		default:
			err = p.take(ctx, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Procedure) take(ctx context.Context, step succession.Step) error {
	c := p.client
	switch step.Action {
	case succession.Owe:
		return c.runner().Owe(ctx, step.Loss, step.Debts)
	case succession.WriteJournal:
		return p.writeJournal(ctx)
	case succession.CloseJournal:
		p.journal.IsDone = true
		return p.writeJournal(ctx)
	case succession.DeleteJournal:
		return c.runner().DeleteJournal(ctx, p.journal)
	case succession.AwaitNew:
		return c.AwaitNode(ctx, p.New, true)
	case succession.CopyLabels:
		return p.copyLabels(ctx, step)
	case succession.Promote:
		return p.promote(ctx)
	case succession.ShareProxy:
		return p.shareProxy(ctx)
	case succession.MoveApplications:
		p.tellDNSEarly(ctx)
		if err := p.moveTogether(ctx, step.Moves); err != nil {
			p.failedMoves = append(p.failedMoves, err)
		}
		return ctx.Err()
	case succession.AwaitDNS:
		return p.awaitDNS(ctx)
	case succession.MoveProxy:
		return p.do(ctx, plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Proxy: plan.ProxyOptions{Node: p.request.New}})
	case succession.DropLabel:
		return p.dropLabel(ctx)
	case succession.Remove:
		ctx, cancel := context.WithTimeout(ctx, 3*run.MemberPatience)
		defer cancel()
		_, err := c.runner().RemoveNode(ctx, step.Removal)
		return err
	case succession.Confine:
		return c.awaitRehearsal(ctx, p.Recovery.Node)
	case succession.RestoreBase:
		return p.restoreBase(ctx)
	case succession.RestoreNotifications:
		return c.runner().RestoreNotifications(ctx, p.from.Cluster.Notifications)
	case succession.RestoreFollowing:
		return c.restoreFollowing(ctx, p.from.Cluster)
	}
	return fmt.Errorf("cannot take a step of the unknown kind %d", step.Action)
}

// takeForGroup puts the group's failure into the report. It fails only if the command is interrupted, or the store is away.
func (p *Procedure) takeForGroup(ctx context.Context, step succession.Step) error {
	if p.Report.Find(step.Group) == nil {
		p.Report = append(p.Report, &succession.Result{Name: step.Group})
	}
	if p.Report.Skips(step) {
		return nil
	}
	result := p.Report.Find(step.Group)
	switch step.Action {
	case succession.RestoreGroup:
		result.Failure = p.restoreGroup(ctx, step)
		return p.noteRestored(ctx, result)
	case succession.RecoverStranded:
		result.Failure = p.recoverStranded(ctx, step)
		return p.noteRecovered(ctx, result)
	case succession.StartHeld:
		result.Failure = errors.Join(result.Failure, p.startHeld(ctx, step))
	case succession.CheckSites:
		result.Failure = p.sites.judge(ctx, step.Group, result.Failure)
	case succession.FindDueJobs:
		jobs, err := p.findDueJobs(ctx, step)
		result.DueJobs, result.Failure = jobs, errors.Join(result.Failure, err)
	case succession.BackUp:
		result.BackupFailure = p.backUp(ctx, step.Group)
	}
	return ctx.Err()
}

// noteRestored goes by the cluster's state, and not by how the step has ended.
func (p *Procedure) noteRestored(ctx context.Context, result *succession.Result) error {
	groups := p.client.groups()
	if err := cmp.Or(ctx.Err(), groups.Refresh(ctx)); err != nil {
		return err
	}
	result.IsBack, result.WasStored = p.readGroupState(result.Name).IsBack(), len(groups.Groups[result.Name].Revisions) > 0
	result.Await(p.client.awaitedNodes(result.Name))
	if unpaid := p.unpaid(result.Name); !result.IsBack && result.Failure == nil && len(unpaid) > 0 {
		result.Failure = p.client.stillOwed(result.Name, unpaid)
	}
	if !result.IsBack || len(p.Recovery.Find(result.Name).Held) > 0 {
		return nil
	}
	return p.endPending(ctx, result.Name)
}

func readJournal(ctx context.Context, store clientv3.KV, key string) (succession.CommandJournal, error) {
	e, err := keyspace.Key[succession.CommandJournal](key).Read(ctx, store)
	j := e.Value
	j.Key, j.Revision = key, e.Revision
	if err != nil {
		return j, fmt.Errorf("cannot read how far an earlier command has come: %w", err)
	}
	if e.IsDamaged {
		return j, fmt.Errorf("cannot read %s: %w", key, keyspace.ErrDamaged)
	}
	return j, nil
}

func (p *Procedure) writeJournal(ctx context.Context) error {
	return p.client.runner().WriteJournal(ctx, &p.journal)
}

// AwaitNode returns when a node is up, or when it counts as down.
func (c *Client) AwaitNode(ctx context.Context, node registry.Node, isUp bool) error {
	what := node.Name + " counts as down"
	if isUp {
		what = node.Name + " is up"
	}
	brief, cancel := context.WithTimeout(ctx, run.MemberPatience)
	defer cancel()
	for isFirst := true; ; isFirst = false {
		entries, _, err := registry.List(brief, c.Store)
		if err == nil && isUp == slices.ContainsFunc(entries, func(e registry.Entry) bool { return e.ID == node.ID && e.Status != nil }) {
			return nil
		}
		if err != nil && !local.NoQuorum(err) {
			return err
		}
		if isFirst {
			c.Say("waiting until " + what)
		}
		if !clock.Sleep(brief, time.Second) {
			return cmp.Or(ctx.Err(), errors.New("it has taken too long until "+what+"; see 'nodectl nodes', and run this command again"))
		}
	}
}

// RemoveNode is `nodectl remove`. It reports whether the node had the CA's key. timeout is for the removal itself.
func (c *Client) RemoveNode(ctx context.Context, i plan.Intent, timeout time.Duration) (hadKey bool, err error) {
	err = c.Around(ctx, i, func() error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		n, err := c.runner().RemoveNode(ctx, succession.Removal{Name: i.Node})
		hadKey = n.Replica || n.Lost
		return err
	})
	return hadKey, err
}
