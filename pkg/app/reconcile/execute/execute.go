// Package execute carries out the plans of package decide on a Host, and has package health look at the result. It
// decides nothing. It runs on a node, in the helper process. The verbs of package helper, and moves, backups and restores, call it
// through package engine. The caller holds project.TurnLock, except for a restart.
//
// It may crash between any two calls of its host. So it stores the record BEFORE it removes a container, which knows
// where its data is, and BEFORE it starts a container, which may then write. Only waits end with the context: a change to a
// container is never given up halfway.
package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// maxPlans is how many provisional plans may come before the last plan.
const maxPlans = 5

// An Executor acts on one project.
type Executor struct {
	Host Host
	// Deadline ends every wait, by the host's clock.
	Deadline time.Time
	// Savepoint is needed only by Converge and Revert, for a project that may have a transaction.
	Savepoint Savepoint
	// Indexer, if set, checks the databases that Converge and Revert start.
	Indexer Indexer
}

// Converge observes, plans and executes until the node runs a request. It returns the last plan that it has made.
func (e Executor) Converge(ctx context.Context, r spec.Request) (p decide.Plan, err error) {
	for count := range maxPlans + 1 {
		facts, err := e.Host.Observe(ctx, r)
		if err != nil {
			return p, err
		}
		p, err = decide.Make(facts, count >= maxPlans-1)
		if err != nil {
			return p, err
		}
		err = e.Run(ctx, facts, p)
		if errors.Is(err, errRemoved) && r.Purpose != spec.Trial {
			continue
		}
		if p.Record.Transaction.Step == state.Returning && r.Purpose != spec.Trial && (err != nil || !p.IsProvisional) {
			err = errors.Join(err, e.reopen(ctx, p.Request))
		}
		if err != nil {
			return p, err
		}
		if !p.IsProvisional {
			return p, p.Postponed
		}
	}
	return p, errors.New("something else keeps changing the group's containers")
}

// A run is the execution of one plan.
type run struct {
	Executor
	plan     decide.Plan
	facts    *state.Facts // the facts that the plan was made from
	record   state.Record
	status   *state.Status // until a container changes, or time passes
	interval time.Duration // of the last sleep

	probes       map[containerRoute]probe // the last probe of each route
	deadlockedAt map[string]time.Time     // by domain, since when neither its new nor its old containers answer

	// The rest is for transactions.

	progress  *health.Progress          // nil outside its trial, and on the way to its savepoint
	activity  map[string]state.Activity // at the last sample, by container
	overdue   []string                  // the containers whose health checks have no retries left
	visits    map[page]visits
	answered  map[containerRun]bool
	wasProbed bool                               // since the last sample
	probedFor time.Duration                      // how long the pages have taken to respond since the last sample
	awaited   condition.Finding                  // by the last wait
	lastLines []string                           // for entrance.Wait
	isSilent  map[string]bool                    // for each new service that has answered, whether it has neither a port nor a health check
	crashes   map[containerRun]condition.Finding // the verdicts on the crashes before a run
	lackedAt  map[string]time.Time               // by service, when it last did not serve

	crashedWrites map[string]crashedWrites // by container
}

func (e Executor) newRun(p decide.Plan, record state.Record) *run {
	return &run{
		Executor: e, plan: p, record: record,
		probes: map[containerRoute]probe{}, deadlockedAt: map[string]time.Time{}, visits: map[page]visits{},
		answered: map[containerRun]bool{}, isSilent: map[string]bool{}, crashes: map[containerRun]condition.Finding{}, lackedAt: map[string]time.Time{},
		crashedWrites: map[string]crashedWrites{},
	}
}

// Run executes the plan that was made from some facts.
func (e Executor) Run(ctx context.Context, facts *state.Facts, p decide.Plan) error {
	if err := p.Refusal(); err != nil {
		return err
	}
	r := e.newRun(p, p.Record.Clone())
	r.facts = facts
	if r.isTrial() && p.Transaction().Timeout > 0 && !slices.Contains(p.Prepare, decide.Operation(decide.Drain{})) {
		r.followProgress(ctx)
	}
	r.noteAnswers(ctx)
	if facts.Unreadable == nil { // or what could not be read would be overwritten
		if err := r.save(); err != nil {
			return err
		}
	}
	if err := r.doAll(ctx, p.Prepare); err != nil {
		return err
	}
	// After a provisional plan, the next plan tries again.
	if err := r.updateAll(ctx); err != nil && !p.IsProvisional {
		return err
	}
	if err := r.doAll(ctx, p.Finish); err != nil || !r.isTrial() || p.IsProvisional || r.progress != nil {
		return err
	}
	return r.awaitRoutes(ctx)
}

func (r *run) isTrial() bool { return r.plan.Purpose == spec.Trial }

// save fails only in a trial: a full disk must not prevent a boot or a revert.
func (r *run) save() error {
	err := r.Host.Save(r.record)
	if err != nil && !r.isTrial() {
		r.Host.Warnf("%v", err)
		return nil
	}
	return err
}

func (r *run) doAll(ctx context.Context, operations []decide.Operation) error {
	for _, op := range operations {
		if err := r.do(ctx, op); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) do(waits context.Context, op decide.Operation) error {
	ctx := context.WithoutCancel(waits)
	switch op := op.(type) {
	case decide.Define:
		return r.Host.Define(ctx, r.plan.Request, op.KeptNetworks)
	case decide.Undefine:
		return r.Host.Undefine()
	case decide.Rehearse:
		return about(op.Service.Name, cannotStart(r.Host.Rehearse(ctx, op.Service)))
	case decide.AwaitMigration:
		return r.awaitMigration(waits, op)
	case decide.Stop:
		return r.stop(ctx, op.Containers...)
	case decide.Remove:
		return r.remove(ctx, op.Containers...)
	case decide.Resume:
		return r.resume(ctx, op.Containers)
	case decide.Cycle:
		return about(op.Container.Service, cannotStart(r.cycle(ctx, op.Container)))
	case decide.Reinstate:
		return r.reinstate(ctx, op.Donor)
	case decide.Promote:
		return r.promote(ctx, op.Handover)
	case decide.CreateNetwork:
		return r.Host.CreateNetwork(ctx, op.Name)
	case decide.RemoveNetwork:
		return r.removeNetwork(ctx, op)
	case decide.RemoveImages:
		return r.removeImages(ctx, op.Names)
	case decide.Sweep:
		return r.sweep(ctx)
	case decide.SetHold:
		return r.Host.SetHold(op.Hold)
	case decide.SetJournal:
		return r.Host.SetJournal(op.OperationJournal)
	case decide.Swap:
		return r.swap(op.OperationJournal)
	}
	return r.doOfTransaction(waits, op)
}

// about takes an error that completes the sentence "service NAME ...", or nil.
func about(service string, err error) error {
	if err == nil {
		return nil
	}
	return errcode.Cause{Service: service}.Mark(fmt.Errorf("service %s %w", service, err))
}

func cannotStart(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot start: %w", err)
}

// observe returns the facts about the services of a request, and fails if some state cannot be read.
func (r *run) observe(ctx context.Context, request spec.Request) (*state.Facts, error) {
	facts, err := r.Host.Observe(ctx, request)
	if err != nil {
		return nil, err
	}
	return facts, facts.Unreadable
}

func (r *run) stop(ctx context.Context, containers ...*state.Container) error {
	for _, c := range containers {
		r.changed()
		if err := r.Host.Stop(ctx, c); err != nil {
			return fmt.Errorf("cannot stop service %s: %w", c.Service, err)
		}
	}
	return nil
}

func (r *run) remove(ctx context.Context, containers ...*state.Container) error {
	for _, c := range containers {
		isReverted := r.plan.Purpose == spec.Revert || r.record.Runs[c.Service].HasFailed
		if err := r.removeOne(ctx, c, isReverted); err != nil {
			return err
		}
	}
	return nil
}

// removeOne is the ONE way in which a service's container is removed.
func (r *run) removeOne(ctx context.Context, c *state.Container, isReverted bool) error {
	if err := r.stop(ctx, c); err != nil {
		return err
	}
	if err := r.discard(ctx, c, isReverted); err != nil {
		return fmt.Errorf("cannot remove service %s: %w", c.Service, err)
	}
	return nil
}

func (r *run) discard(ctx context.Context, c *state.Container, isReverted bool) error {
	if err := r.keepFiles(ctx, c); err != nil {
		return err
	}
	if r.retires(c) {
		return r.Host.Retire(ctx, c)
	}
	r.keepLog(ctx, c, isReverted)
	return r.Host.Remove(ctx, c)
}

func (r *run) keepLog(ctx context.Context, c *state.Container, isReverted bool) {
	if err := r.Host.KeepLog(ctx, c, isReverted); err != nil { // a full disk is no reason to fail
		r.Host.Warnf("cannot keep the log of service %s: %v", c.Service, err)
	}
}

func (r *run) cycle(ctx context.Context, c *state.Container) error {
	if err := r.Host.Restart(ctx, c); err != nil {
		return err
	}
	if s, isWanted := r.plan.Find(c.Service); !isWanted || !s.HasPostStart() {
		return nil
	}
	return r.Host.PostStart(ctx, c)
}

// resume leaves a container that cannot start to be repaired and reported like any other. It fails if the engine does not know of that.
func (r *run) resume(ctx context.Context, containers state.Containers) error {
	for _, c := range containers {
		r.changed()
		failure := about(c.Service, cannotStart(r.Host.Start(ctx, c)))
		if failure == nil {
			continue
		}
		status, err := r.look(ctx)
		if now := status.Containers.Find(c.ID); err != nil || now != nil && now.Condition == condition.Exited {
			return failure
		}
		r.Host.Warnf("%v", failure)
	}
	return nil
}

// reinstate tries once, because nothing may prevent the rest of a revert.
func (r *run) reinstate(ctx context.Context, d state.Donor) error {
	trial := &r.record.Trial
	if err := r.Host.Reinstate(ctx, d); err != nil {
		trial.Traces = append(slices.Clip(trial.Traces), fmt.Sprintf("the container %s cannot be brought back: %v; its data stays", d.Name, err))
	}
	trial.Donors = state.Without(trial.Donors, func(other state.Donor) bool { return other.Name == d.Name })
	return r.save()
}

// promote removes the old container, and gives the new container its name.
func (r *run) promote(ctx context.Context, h state.Handover) error {
	if h.Old != nil {
		if err := r.remove(ctx, h.Old); err != nil {
			return err
		}
	}
	r.changed()
	return r.Host.Rename(ctx, h.New, h.Name)
}

func (r *run) removeNetwork(ctx context.Context, op decide.RemoveNetwork) error {
	err := r.Host.RemoveNetwork(ctx, op.Network)
	if err != nil && op.IsOptional {
		r.Host.Warnf("%v", err)
		return nil
	}
	return err
}

func (r *run) removeImages(ctx context.Context, names []string) error {
	removed := map[string]bool{}
	for _, name := range names {
		removed[name] = r.Host.RemoveImage(ctx, name) == nil // it fails while a container has the image
	}
	if len(removed) == 0 {
		return nil
	}
	var history []state.DocumentImages
	for _, d := range r.record.Images {
		d.Images = state.Without(d.Images, func(name string) bool { return removed[name] })
		if len(d.Images) > 0 {
			history = append(history, d)
		}
	}
	r.record.Images = history
	return r.save()
}

// sweep looks at the files anew, because the services that are gone may have written as they stopped.
func (r *run) sweep(ctx context.Context) error {
	if !r.facts.HasFiles {
		return nil
	}
	facts, err := r.observe(ctx, r.plan.Request)
	if err != nil {
		return err
	}
	return r.Host.Sweep(facts, decide.Treatments(facts))
}

func (r *run) swap(journal state.OperationJournal) error {
	for _, s := range journal.Swaps {
		if err := r.Host.Swap(s); err != nil {
			return fmt.Errorf("cannot replace %s: %w", s.Path, err)
		}
	}
	if len(journal.Arrivals)+len(journal.Restores) == 0 {
		return nil
	}
	for _, a := range journal.Arrivals {
		r.record.NoteArrival(a)
	}
	for service, restore := range journal.Restores {
		r.record.NoteRestore(service, restore)
	}
	return r.Host.Save(r.record)
}
