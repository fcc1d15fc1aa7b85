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
)

// This file moves the applications of a node that is replaced, through the plans of their verbs.

// planVerb refuses what would send writes to the wrong store. The operator has agreed to a replacement, and not to that.
func (s *Succession) planVerb(ctx context.Context, i Intent) (*Change, error) {
	c := s.client
	change, err := c.Plan(ctx, i)
	if err != nil {
		return nil, err
	}
	for _, risk := range change.Risks {
		if risk.Kind == plan.WritesMisled {
			return nil, errors.New(risk.Text(c.Words, i.Application))
		}
	}
	return change, change.Refusal
}

// do takes one verb the whole way, as a part of the plan that was shown.
func (s *Succession) do(ctx context.Context, i Intent) error {
	if err := s.client.reopen(ctx); err != nil {
		return err
	}
	change, err := s.planVerb(ctx, i)
	if err == nil {
		s.client.ShowWarnings(change)
		change.isConsented = true
		err = s.client.Run(ctx, change)
	}
	if err != nil {
		return fmt.Errorf("cannot %s: %w", describeVerb(i), err)
	}
	return nil
}

func describeVerb(i Intent) string {
	if i.Verb == SetProxy {
		return "change the nodes of the proxy"
	}
	return string(i.Verb) + " " + i.Application
}

func moveTo(node string, m succession.Move) Intent {
	return Intent{Verb: Move, Application: m.Application, Services: m.Services, Node: node}
}

// previewMoves prints the risks of each move, as if the new node had its labels. A move that would fail is tried all the
// same, because the steps before it may be what it lacks.
func (s *Succession) previewMoves(ctx context.Context) error {
	if s.IsPending {
		return nil
	}
	c := s.client
	successor := c.groups().Nodes[s.New]
	successor.Labels, successor.Granted = maps.Clone(successor.Labels), registry.Labels{}
	maps.Copy(successor.Granted, s.NewNode.Granted)
	for _, step := range s.plan.Steps {
		if step.Action == succession.CopyLabels {
			maps.Copy(successor.Labels, step.Labels)
			maps.Copy(successor.Granted, step.Granted)
			c.groups().Nodes[s.New] = successor
		}
		for _, m := range step.Moves {
			if !m.IsDone {
				s.previewMove(ctx, m)
			}
		}
	}
	return ctx.Err()
}

func (s *Succession) previewMove(ctx context.Context, m succession.Move) {
	c, i := s.client, moveTo(s.New, m)
	i.DryRun = true
	if len(m.Services) > 0 {
		c.Say(fmt.Sprintf("note: before the next deploy of %s, make sure that the constraints in its Compose file match %s", m.Application, s.New))
	}
	if len(m.Services) > 0 && s.plan.Has(succession.CopyLabels) { // the labels begin a rollout, during which a move has no plan
		c.Say(fmt.Sprintf("risk: %s: the services that move are down for a while", m.Application))
		return
	}
	change, err := s.planVerb(ctx, i)
	if err != nil {
		c.Warn(fmt.Sprintf("%s may fail to move, and then %s stays: %v", m.Application, s.Old, err))
		return
	}
	for _, risk := range change.Risks {
		if risk.Kind != plan.ServiceTaken { // its clients come along
			c.Say(fmt.Sprintf("risk: %s: %s", m.Application, risk.Text(c.Words, m.Application)))
		}
	}
}

// moveTogether moves applications that need each other, or one. If one fails, all go back, and start again on the old node.
// Clients stay stopped while they are apart from their servers, and the journal lets the next command start them.
func (s *Succession) moveTogether(ctx context.Context, moves []succession.Move) error {
	if len(moves) == 1 && len(moves[0].Pauses) == 0 {
		return s.do(ctx, moveTo(s.New, moves[0]))
	}
	others := slices.DeleteFunc(slices.Clone(s.facts.Journal.Moves), func(set []succession.Move) bool {
		return slices.ContainsFunc(moves, func(m succession.Move) bool { return m.Application == set[0].Application })
	})
	if err := s.note(ctx, func(j *succession.Journal) { j.Moves = append(slices.Clone(others), moves) }); err != nil {
		return err
	}
	failure := s.moveForth(ctx, moves)
	if failure != nil && ctx.Err() != nil {
		return failure
	}
	if failure != nil {
		if err := s.moveBack(ctx, moves); err != nil {
			return errors.Join(failure, fmt.Errorf("%w; applications that were stopped for the move stay so until this command succeeds", err))
		}
	}
	return errors.Join(failure, s.note(ctx, func(j *succession.Journal) { j.Moves = others }))
}

// moveForth stops nothing for a move that would be refused.
func (s *Succession) moveForth(ctx context.Context, moves []succession.Move) error {
	left := slices.DeleteFunc(slices.Clone(moves), func(m succession.Move) bool { return m.IsDone })
	if err := s.client.reopen(ctx); err != nil {
		return err
	}
	for _, m := range left {
		change, err := s.client.Plan(ctx, moveTo(s.New, m))
		if err == nil {
			err = change.Refusal
		}
		if err != nil {
			return fmt.Errorf("cannot move %s: %w", m.Application, err)
		}
	}
	if err := s.stopAndMove(ctx, moves, left, s.New); err != nil {
		return err
	}
	return s.startClients(ctx, moves)
}

// moveBack goes by where the applications are, because a move can fail before or after it has stored its revision.
func (s *Succession) moveBack(ctx context.Context, moves []succession.Move) error {
	now := succession.Facts{Old: s.facts.Old, New: s.facts.New}
	if err := s.client.reopen(ctx); err != nil {
		return err
	}
	if err := s.client.readGroups(ctx, &now); err != nil {
		return err
	}
	gone := slices.DeleteFunc(slices.Clone(moves), func(m succession.Move) bool {
		return slices.ContainsFunc(now.Group(m.Application).On(s.Old), func(service succession.Service) bool {
			return len(m.Services) == 0 || slices.Contains(m.Services, service.Name)
		})
	})
	if len(gone) > 0 {
		s.client.Say("step: take these applications back to " + s.Old + ", because they need each other, and one has failed")
	}
	if err := s.stopAndMove(ctx, moves, gone, s.Old); err != nil {
		return err
	}
	return s.startClients(ctx, moves)
}

// stopAndMove stops the clients among all applications of a step, and moves some.
func (s *Succession) stopAndMove(ctx context.Context, all, some []succession.Move, to string) error {
	for _, m := range slices.Backward(all) {
		if len(some) == 0 || len(m.Pauses) == 0 {
			continue
		}
		if err := s.do(ctx, Intent{Verb: Stop, Application: m.Application, Services: m.Pauses}); err != nil {
			return err
		}
	}
	for _, m := range some {
		if err := s.do(ctx, moveTo(to, m)); err != nil {
			return err
		}
	}
	return nil
}

// startClients goes on past a client that fails.
func (s *Succession) startClients(ctx context.Context, moves []succession.Move) (failures error) {
	for _, m := range moves {
		if len(m.Pauses) > 0 {
			err := s.do(ctx, Intent{Verb: Start, Application: m.Application, Services: m.Pauses})
			failures = errors.Join(failures, err)
		}
	}
	return failures
}
