//go:build !client

package provision

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// This file has the I/O of a trial with noded; servicegate.go has the decisions.

// lastDrainTimeout bounds the drain before a revert, which the longest DRAIN fits into.
const lastDrainTimeout = 90 * time.Second

func (n *Node) noded() drainer.Client { return drainer.Client{Root: n.Root} }

// checkServices returns nothing on a node that is in no cluster.
func (n *Node) checkServices(ctx context.Context) ([]drainer.Result, error) {
	if !n.noded().InCluster() {
		return nil, nil
	}
	results, err := n.noded().Check(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot check the node's services: %w", err)
	}
	return results, nil
}

// checkServicesInFull may outlast ctx's deadline by a few seconds. On a slow node the change can
// use up the timeout, and the verdict must still be about the services, not about noded.
func (n *Node) checkServicesInFull(ctx context.Context) ([]drainer.Result, error) {
	const leastTime = 10 * time.Second // a turn's deadline has 15 s to spare
	deadline, limited := ctx.Deadline()
	if !limited || time.Until(deadline) >= leastTime {
		return n.checkServices(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leastTime)
	defer cancel()
	return n.checkServices(ctx)
}

// persist repeats an attempt until it succeeds or ctx ends: noded may be starting, and the store
// electing a leader.
func persist(ctx context.Context, attempt func() error) error {
	for {
		err := attempt()
		if err == nil {
			return nil
		}
		if !clock.Sleep(ctx, 250*time.Millisecond) {
			return err
		}
	}
}

// prepareServices notes how the services and templates are doing, and drains those that the
// changes will interrupt.
func (n *Node) prepareServices(ctx context.Context, changes []change.Change, steps unitset.Steps, concerned []unit) (serviceGate, error) {
	if !n.noded().InCluster() {
		return serviceGate{}, nil
	}
	units, err := n.withDependents(concerned)
	if err != nil {
		return serviceGate{}, err
	}
	g := newServiceGate(changes, steps, units)
	err = persist(ctx, func() (err error) {
		g.Before, err = n.checkServices(ctx)
		return err
	})
	if err != nil {
		return g, err
	}
	g.Closed = closedPorts(ctx, changedProjects(changes), g.Before)
	return g, persist(ctx, func() error { return n.drainServices(ctx, g, g.Before) })
}

// withDependents adds the units that systemd stops or restarts together with these.
func (n *Node) withDependents(units []unit) ([]unit, error) {
	asked := map[string]bool{}
	for _, u := range units {
		asked[u.name] = true
	}
	for fresh := units; len(fresh) > 0; {
		var names []string
		for _, u := range fresh {
			for _, name := range u.dependents {
				if u.mayRun() && !asked[name] {
					asked[name] = true
					names = append(names, name)
				}
			}
		}
		var err error
		fresh, err = n.units(names)
		if err != nil {
			return nil, err
		}
		units = slices.Concat(units, fresh)
	}
	return units, nil
}

func (n *Node) drainServices(ctx context.Context, g serviceGate, results []drainer.Result) error {
	ids := g.interrupted(results)
	if len(ids) == 0 {
		return nil
	}
	redundant, err := n.noded().Redundant(ctx)
	if err != nil {
		return fmt.Errorf("cannot drain the node's services: %w", err)
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return !redundant.Covers(id) })
	if len(ids) == 0 {
		return nil
	}
	if err := n.noded().Drain(ctx, drainer.Rollout, drainer.Scope{IDs: ids}); err != nil {
		return fmt.Errorf("cannot drain the node's services: %w", err)
	}
	return nil
}

// drainBeforeRevert covers the services that the trial has added. Nothing may prevent a revert.
func (n *Node) drainBeforeRevert(g serviceGate) {
	if len(g.Units) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastDrainTimeout)
	defer cancel()
	results, err := n.checkServices(ctx)
	if err == nil {
		err = n.drainServices(ctx, g, results)
	}
	n.warn(err)
}

// ResumeServices ends the drain of a trial of groups, AFTER it was confirmed or reverted. After a
// revert it first waits, for at most patience, until the services work as they did, so that the
// next node is not drained while this one is still out.
func (n *Node) ResumeServices(ctx context.Context, trialID string, patience time.Duration) {
	state, _ := n.trialState() // without it there is nothing to wait for
	reverted := trialID != "" && state.ID == trialID && !state.Active
	if reverted && len(state.Services.Before) > 0 {
		limited, cancel := context.WithTimeout(ctx, patience)
		err := persist(limited, func() error { return n.recovered(limited, state) })
		cancel()
		if err != nil {
			n.logf("warning: after the revert: %v", err)
		}
	}
	n.warn(n.noded().Undrain(ctx, drainer.Rollout))
}

func (n *Node) recovered(ctx context.Context, state trialState) error {
	units, err := n.units(state.Running)
	if err != nil {
		return err
	}
	for _, u := range units {
		if final, problem := u.problem(false); problem != nil && !final {
			return problem
		}
	}
	now, err := n.checkServices(ctx)
	if err != nil {
		return err
	}
	return state.Services.regression(n.withoutOtherProjects(state.Services, now))
}
