package apps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file moves the applications of a node that is replaced, through the plans of their verbs.

func (p *Procedure) planVerb(ctx context.Context, i plan.Intent) (*Change, error) {
	change, err := p.client.Plan(ctx, i)
	if err != nil {
		return nil, err
	}
	return change, succession.CheckRisks(change.Plan, p.client.Words)
}

// do takes one verb the whole way, as a part of the plan that was shown.
func (p *Procedure) do(ctx context.Context, i plan.Intent) error {
	if err := p.client.reopen(ctx); err != nil {
		return err
	}
	change, err := p.planVerb(ctx, i)
	if err == nil {
		p.client.ShowWarnings(change)
		change.isConsented = true
		err = p.client.Run(ctx, change)
	}
	if err != nil {
		return fmt.Errorf("cannot %s: %w", describeVerb(i), err)
	}
	return nil
}

func describeVerb(i plan.Intent) string {
	if i.Verb == plan.SetProxy {
		return "change the nodes of the proxy"
	}
	return string(i.Verb) + " " + i.Application
}

func moveTo(node string, m succession.Move) plan.Intent {
	return plan.Intent{Verb: plan.Move, Application: m.Application, Services: m.Services, Node: node, Overrides: project.Consents{EmptyVolumes: m.GivenUp}}
}

// previewMoves prints the risks of each move, as if the new node had its labels. A move that would fail is tried all the
// same, because the steps before it may be what it lacks.
func (p *Procedure) previewMoves(ctx context.Context) error {
	if p.request.IsPending || !p.Plan.Has(succession.MoveApplications) {
		return nil
	}
	c := p.client
	successor := c.groups().Nodes[p.request.New]
	successor.Labels, successor.Granted = maps.Clone(successor.Labels), registry.Labels{}
	maps.Copy(successor.Granted, p.facts.New.Granted)
	for _, step := range p.Plan.Steps {
		if step.Action == succession.CopyLabels {
			maps.Copy(successor.Labels, step.Labels)
			maps.Copy(successor.Granted, step.Granted)
			c.groups().Nodes[p.request.New] = successor
		}
		for _, m := range step.Moves {
			if !m.IsDone {
				p.previewMove(ctx, m)
			}
		}
	}
	return ctx.Err()
}

func (p *Procedure) previewMove(ctx context.Context, m succession.Move) {
	c, i := p.client, moveTo(p.request.New, m)
	i.DryRun = true
	if len(m.Services) > 0 {
		c.Say(fmt.Sprintf("note: before the next deploy of %s, make sure that the constraints in its Compose file match %s", m.Application, p.request.New))
	}
	if len(m.Services) > 0 && p.Plan.Has(succession.CopyLabels) { // the labels begin a rollout, during which a move has no plan
		c.Say(fmt.Sprintf("note: %s: the services that move are down for a while", m.Application))
		return
	}
	change, err := p.planVerb(ctx, i)
	if err != nil {
		c.Warn(fmt.Sprintf("%s may fail to move, and then %s stays: %v", m.Application, p.request.Old, err))
		return
	}
	change.Risks = slices.DeleteFunc(change.Risks, func(r plan.Risk) bool { return r.Kind == plan.ServiceTaken }) // its clients come along
	c.showFindings(m.Application+": ", change.Plan)
}

// moveTogether moves applications that need each other, or one. If one fails, all go back, and start again on the old node.
// Clients stay stopped while they are apart from their servers, and the journal lets the next command start them.
func (p *Procedure) moveTogether(ctx context.Context, moves []succession.Move) error {
	if len(moves) == 1 && len(moves[0].Pauses) == 0 {
		return p.do(ctx, moveTo(p.request.New, moves[0]))
	}
	others := slices.DeleteFunc(slices.Clone(p.journal.Moves), func(set []succession.Move) bool {
		return slices.ContainsFunc(moves, func(m succession.Move) bool { return m.Application == set[0].Application })
	})
	p.journal.Moves = append(slices.Clone(others), moves)
	if err := p.writeJournal(ctx); err != nil {
		return err
	}
	failure := p.moveForth(ctx, moves)
	if failure != nil && ctx.Err() != nil {
		return failure
	}
	if failure != nil {
		if err := p.moveBack(ctx, moves); err != nil {
			return errors.Join(failure, fmt.Errorf("%w; applications that were stopped for the move stay so until this command succeeds", err))
		}
	}
	p.journal.Moves = others
	return errors.Join(failure, p.writeJournal(ctx))
}

// moveForth stops nothing for a move that would be refused.
func (p *Procedure) moveForth(ctx context.Context, moves []succession.Move) error {
	left := slices.DeleteFunc(slices.Clone(moves), func(m succession.Move) bool { return m.IsDone })
	if err := p.client.reopen(ctx); err != nil {
		return err
	}
	for _, m := range left {
		change, err := p.client.Plan(ctx, moveTo(p.request.New, m))
		if err == nil {
			err = change.Refusal
		}
		if err != nil {
			return fmt.Errorf("cannot move %s: %w", m.Application, err)
		}
	}
	if err := p.stopAndMove(ctx, moves, left, p.request.New); err != nil {
		return err
	}
	return p.startClients(ctx, moves)
}

// moveBack goes by where the applications are, because a move can fail before or after it has stored its revision.
func (p *Procedure) moveBack(ctx context.Context, moves []succession.Move) error {
	now := succession.Facts{Old: p.facts.Old, New: p.facts.New}
	if err := p.client.reopen(ctx); err != nil {
		return err
	}
	if err := p.client.readGroups(ctx, &now); err != nil {
		return err
	}
	gone := slices.DeleteFunc(slices.Clone(moves), func(m succession.Move) bool {
		return slices.ContainsFunc(now.Group(m.Application).On(p.request.Old), func(service succession.Service) bool {
			return len(m.Services) == 0 || slices.Contains(m.Services, service.Name)
		})
	})
	if len(gone) > 0 {
		p.client.Say("step: take these applications back to " + p.request.Old + ", because they need each other, and one has failed")
	}
	if err := p.stopAndMove(ctx, moves, gone, p.request.Old); err != nil {
		return err
	}
	return p.startClients(ctx, moves)
}

// stopAndMove stops the clients among all applications of a step, and moves some.
func (p *Procedure) stopAndMove(ctx context.Context, all, some []succession.Move, to string) error {
	for _, m := range slices.Backward(all) {
		if len(some) == 0 || len(m.Pauses) == 0 {
			continue
		}
		if err := p.do(ctx, plan.Intent{Verb: plan.Stop, Application: m.Application, Services: m.Pauses}); err != nil {
			return err
		}
	}
	for _, m := range some {
		if err := p.do(ctx, moveTo(to, m)); err != nil {
			return err
		}
	}
	return nil
}

// startClients goes on past a client that fails.
func (p *Procedure) startClients(ctx context.Context, moves []succession.Move) (failures error) {
	for _, m := range moves {
		if len(m.Pauses) > 0 {
			err := p.do(ctx, plan.Intent{Verb: plan.Start, Application: m.Application, Services: m.Pauses})
			failures = errors.Join(failures, err)
		}
	}
	return failures
}
