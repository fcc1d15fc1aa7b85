//go:build !client

package helper

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/docker/cli/cli/command"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/savepoint"
	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/execute"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/supply"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file turns each verb of a node into a request, and takes the locks for it. It needs neither noded nor the store.

var errReassigned = errors.New("another revision has taken over")

type node struct {
	root   string
	docker command.Cli
}

func (n node) engine(group string) *engine.Engine {
	return engine.New(n.docker, projectdir.Local{Root: n.root, Group: group})
}

// run carries out one project.Order.
func (n node) run(ctx context.Context, verb project.Verb, groups []string) (all project.Verdict) {
	for _, group := range groups {
		e := n.engine(group)
		var v project.Verdict
		var err error
		switch verb {
		case project.Check:
			v, err = check(ctx, e)
		case project.Try:
			v.Notes, err = n.converge(ctx, e, spec.Trial)
		case project.Restore:
			v, err = n.revert(ctx, e)
		case project.Recreate:
			v.Notes, err = n.convergeAfterTrial(ctx, e, spec.Recreate)
		case project.Repair:
			v, err = n.repair(ctx, e)
		}
		if why := entrance.WhyStuck(e.Local); why != "" && errors.Is(err, context.DeadlineExceeded) { // another attempt has the lock
			err = execute.WayBackError{Cause: errors.New(why)}
		}
		if err != nil {
			v.Problem, v.Cause = err.Error(), errcode.CauseOf(err)
		}
		all.Starts, all.Locks = all.Starts+v.Starts, v.Locks
		all.Outcome += observe.Redact(e.Local, v.Outcome)
		for _, note := range v.Notes {
			e.Warnf("%s", note)
			all.Notes = append(all.Notes, observe.Redact(e.Local, note))
		}
		if v.Problem != "" && !all.Final {
			all.Problem, all.Cause, all.Final = observe.Redact(e.Local, v.Problem), v.Cause, v.Final
		}
	}
	return all
}

// boot starts all projects. A project that waits or fails does not hold up the others.
func (n node) boot(ctx context.Context) error {
	locals := projectdir.Locals(n.root)
	failures := make([]error, len(locals))
	var running sync.WaitGroup
	for i, l := range locals {
		if a, err := l.Assignment(); err == nil && isGone(l, a) {
			continue
		}
		running.Go(func() {
			_, err := n.converge(ctx, n.engine(l.Group), spec.Boot)
			if err != nil && !errors.Is(err, errReassigned) {
				failures[i] = fmt.Errorf("cannot start group %s: %s", l.Group, observe.Redact(l, err.Error()))
			}
		})
	}
	running.Wait()
	return errors.Join(failures...)
}

// isGone reports whether a project was taken down, so that to connect would start boxd for nothing.
func isGone(l projectdir.Local, a project.Assignment) bool {
	return len(a.Services) == 0 && !observe.Exists(l.Path(spec.ComposeFile))
}

// converge gives up as soon as the assignment changes: whoever changed it comes next.
func (n node) converge(ctx context.Context, e *engine.Engine, purpose spec.Purpose) (notes []string, err error) {
	a, err := e.Local.Assignment()
	if err != nil || isGone(e.Local, a) && purpose != spec.Trial && purpose != spec.Repair {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	isReassigned := func() bool {
		now, err := e.Local.Assignment()
		return err == nil && !reflect.DeepEqual(now, a)
	}
	watcher.Go(func() {
		if engine.Await(ctx, func() (bool, error) { return isReassigned(), nil }) == nil {
			cancel(errReassigned)
		}
	})
	unlock, err := takeTurn(ctx, e, a, purpose)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if !isReassigned() {
		notes, err = n.carryOut(ctx, e, a, purpose)
	}
	if isReassigned() {
		return nil, errReassigned
	}
	return notes, err
}

// revert also says what has become of a transaction that was open.
func (n node) revert(ctx context.Context, e *engine.Engine) (v project.Verdict, err error) {
	before, _ := e.Load()        // converge reports a record that cannot be read
	if len(before.Images) == 0 { // a deletion has removed them
		_ = supply.RestoreImages(ctx, e.Local) // converge reports an image that is still missing
	}
	v.Notes, err = n.converge(ctx, e, spec.Revert)
	after, _ := e.Load()
	if before.Transaction.IsOpen() && after.Transaction.Step == state.Undone {
		v.Outcome = after.Transaction.Outcome()
	}
	return v, err
}

// takeTurn lets a trial wait for a hold of its services WITHOUT the lock, which the release needs. A boot or a
// repair waits for the end of a trial, whose assignment may need a migration or a consent first.
func takeTurn(ctx context.Context, e *engine.Engine, a project.Assignment, purpose spec.Purpose) (unlock func(), err error) {
	held := -1
	unlock, err = e.LockWhen(ctx, project.TurnLock, func() bool {
		if purpose != spec.Trial {
			return purpose == spec.Revert || !e.IsOnTrial()
		}
		names := e.Local.Hold().Services
		held = slices.IndexFunc(a.Services, func(s project.Assigned) bool { return slices.Contains(names, s.Name) })
		return held < 0
	})
	if held >= 0 && errors.Is(err, context.DeadlineExceeded) {
		return nil, e.Local.Hold().Explain(e.Local.Group, a.Services[held].Name)
	}
	return unlock, err
}

func (n node) carryOut(ctx context.Context, e *engine.Engine, a project.Assignment, purpose spec.Purpose) (notes []string, err error) {
	request, err := observe.Request(e.Local, a, purpose)
	if err != nil {
		return nil, err
	}
	unlock, err := e.LockSteps(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	executor := e.Executor(ctx)
	executor.Savepoint = savepoint.Of(operation.Node{Root: n.root, Docker: n.docker}, e.Local, e.Warnf)
	executor.Indexer = indexer{e.Engine, e.Local}
	defer func() { noteStuck(e, purpose, err) }()
	if purpose == spec.Revert {
		return executor.Revert(ctx, request)
	}
	before, _ := e.Load() // Converge reports a record that cannot be read
	p, err := executor.Converge(ctx, request)
	noteLateOutcome(e, before.Transaction)
	if err != nil || purpose != spec.Trial && purpose != spec.Repair {
		return p.Notes, err
	}
	if err := e.SweepLogs(a); err != nil { // the next deploy tries again
		e.Warnf("%v", err)
	}
	return p.Notes, nil
}

// noteLateOutcome tells the status what a way back has not taken back, if it has ended without a deploy that could print that.
func noteLateOutcome(e *engine.Engine, before state.Transaction) {
	if !before.IsOpen() {
		return
	}
	after, _ := e.Load() // then it has not ended
	if t := after.Transaction; t.Step == state.Undone && !t.IsAllBack() {
		if err := entrance.SetLateOutcome(e.Local, observe.Redact(e.Local, t.Outcome())); err != nil {
			e.Warnf("%v", err)
		}
	}
}

// noteStuck tells the status why a plan has left the data of a failed upgrade halfway. A plan that was only interrupted, and a
// trial that was refused, say less than what the way back has reported.
func noteStuck(e *engine.Engine, purpose spec.Purpose, failure error) {
	way, isOfWayBack := errors.AsType[execute.WayBackError](failure)
	isInterrupted := errors.Is(failure, context.DeadlineExceeded) || errors.Is(failure, errReassigned) || operation.HasGivenWay(failure)
	isRefused := purpose == spec.Trial && !isOfWayBack
	if failure == nil || isInterrupted || isRefused || !entrance.IsHalted(e.Local) {
		return
	}
	if isOfWayBack {
		failure = way.Cause
	}
	if err := entrance.SetStuck(e.Local, observe.Redact(e.Local, failure.Error())); err != nil {
		e.Warnf("%v", err)
	}
}

func check(ctx context.Context, e *engine.Engine) (v project.Verdict, err error) {
	unlock, err := e.Lock(ctx, project.TurnLock)
	if err != nil {
		return v, err
	}
	defer unlock()
	unlockSteps, err := e.LockSteps(ctx) // or a restart would look like an exit
	if err != nil {
		return v, err
	}
	defer unlockSteps()
	request, err := observe.Assigned(e.Local, spec.Trial)
	if err != nil || len(request.Services) == 0 {
		return v, err
	}
	return e.Executor(ctx).Check(ctx, request)
}

// convergeAfterTrial waits for the end of the group's trial, whose assignment may need a migration or a consent first.
func (n node) convergeAfterTrial(ctx context.Context, e *engine.Engine, purpose spec.Purpose) (notes []string, err error) {
	isNeeded := true
	err = engine.Await(ctx, func() (bool, error) {
		if !e.IsOnTrial() {
			return true, nil
		}
		request, err := observe.Assigned(e.Local, purpose)
		if err != nil {
			return false, err
		}
		status, err := e.Status(ctx, request)
		isNeeded = slices.ContainsFunc(request.Services, func(s spec.Service) bool { return decide.NeedsRepair(status, purpose, s) })
		return !isNeeded, err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot repair the group while the node applies a revision of it: %w", err)
	}
	if isNeeded {
		notes, err = n.converge(ctx, e, purpose)
	}
	if errors.Is(err, errReassigned) {
		return nil, nil
	}
	return notes, err
}

// repair starts all that does not run, and waits until all services work. Of a group that the node does not have, it
// removes the images.
func (n node) repair(ctx context.Context, e *engine.Engine) (v project.Verdict, err error) {
	request, err := observe.Assigned(e.Local, spec.Repair)
	if err != nil || !observe.Exists(e.Local.Path()) {
		return v, err
	}
	began := time.Now()
	v.Notes, err = n.convergeAfterTrial(ctx, e, spec.Repair)
	if err != nil {
		return v, err
	}
	var judged state.Status
	err = e.Executor(ctx).Await(ctx, request, func(status state.Status) condition.Finding {
		judged = status
		return health.Repaired(status, request, began)
	})
	v.Notes = append(v.Notes, reportCrashes(ctx, e, request)...)
	if err != nil {
		return v, err
	}
	notes, err := finishIndexes(ctx, e, request)
	v.Notes = append(v.Notes, notes...)
	if err != nil {
		return v, err
	}
	v.Locks = map[string]bool{}
	for _, s := range request.Services {
		if s.Lock != nil { // a standby is judged as fine, so the node must have had the lock before that, and have it still
			v.Locks[s.Lock.Name] = !judged.Wants[s.Name].StandsBy && projectdir.HoldsLock(e.Local.Root, s.Lock.Name)
		}
	}
	return v, nil
}

// reportCrashes returns notes on the crashes during the last trial. It has time of its own, because the repair may have used up all.
func reportCrashes(ctx context.Context, e *engine.Engine, request spec.Request) (notes []string) {
	if len(request.Services) == 0 || e.IsOnTrial() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 20*time.Second)
	defer cancel()
	unlock, err := e.Lock(ctx, project.TurnLock)
	if err == nil {
		defer unlock()
		notes, err = e.Executor(ctx).ReportCrashes(ctx, request)
	}
	if err != nil {
		return append(notes, "cannot tell whether a service has crashed during the deploy: "+err.Error())
	}
	return notes
}

// restart is the other side of helpercall.RunRestart.
func (n node) restart(ctx context.Context, r project.Restart) error {
	e := n.engine(r.Group)
	patient, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	unlock, err := e.LockSteps(patient)
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("another command is still stopping a service, or running its hooks; try again when that has ended")
	}
	if err != nil {
		return err
	}
	defer unlock()
	return e.Executor(patient).Restart(ctx, asAssigned(e.Local), r)
}

// asAssigned returns the request of a verb that changes no definition.
func asAssigned(l projectdir.Local) spec.Request {
	request, err := observe.Assigned(l, spec.Repair)
	if err != nil { // the containers say enough
		return spec.Request{Purpose: spec.Repair}
	}
	return request
}

// findMigration is the other side of helpercall.Migration. It takes no lock, because a trial may have them all.
func (n node) findMigration(ctx context.Context) (service string) {
	for _, l := range projectdir.Locals(n.root) {
		e := n.engine(l.Group)
		facts, err := e.Observe(ctx, asAssigned(l))
		if err != nil { // a reboot may be the repair
			e.Warnf("cannot look for a migration: %v", err)
			continue
		}
		if running := decide.Migrating(facts); len(running) > 0 {
			return l.Group + "/" + running[0].Service
		}
	}
	return ""
}

// preview returns the plan of the turn that an outline would lead to. It changes nothing.
func (n node) preview(ctx context.Context, o project.Outline) (lines []project.OutlineReply, err error) {
	observer := observe.Observer{Local: projectdir.Local{Root: n.root, Group: o.Group}}
	if o.Output {
		return lastOutput(observer.Local, o.Document)
	}
	if !o.NoEngine {
		observer.Engine = n.docker.Client()
	}
	request, err := observe.Preview(observer.Local, o)
	if err != nil {
		return nil, err
	}
	facts, err := observer.Observe(ctx, request)
	if err != nil {
		return nil, err
	}
	if len(o.Leaving) > 0 && !o.NoEngine {
		facts.InContainers, err = inventory.InContainers(ctx, observer.Engine, observer.Local, o.Leaving)
		if err != nil {
			return nil, err
		}
	}
	p, err := decide.Make(facts, false)
	if err != nil && len(o.Services) > 0 { // a client takes an error for a node that cannot be asked, and goes on
		return []project.OutlineReply{{Problem: &project.Problem{Service: o.Services[0].Name, Text: "cannot be changed: " + err.Error(), Fatal: true}}}, nil
	}
	if !o.Steps {
		p.Steps = nil
	}
	if err := inventory.MarkDiscards(ctx, observer.Engine, facts, p); err != nil {
		return nil, err
	}
	redact := observe.Redactor(observer.Local)
	for _, step := range p.Steps {
		lines = append(lines, project.OutlineReply{Step: redacted(redact, step)})
	}
	for _, problem := range p.Problems {
		problem.Text = redact(problem.Text)
		lines = append(lines, project.OutlineReply{Problem: &problem})
	}
	return lines, err
}

func redacted(redact func(string) string, planned project.PlannedStep) *project.PlannedStep {
	planned.Text, planned.Step.Irreversible = redact(planned.Text), redact(planned.Step.Irreversible)
	planned.Step.Discards = lists.Map(planned.Step.Discards, redact)
	for _, list := range [][]project.Data{planned.Step.Data, planned.Step.Leaves} {
		for i, d := range list {
			list[i].Name, list[i].Target = redact(d.Name), redact(d.Target)
		}
	}
	return &planned
}

func lastOutput(l projectdir.Local, document string) (lines []project.OutlineReply, err error) {
	record, err := state.Load(l)
	if err != nil || record.Trial.Document != document {
		return nil, err
	}
	for service, output := range record.Trial.Output {
		lines = append(lines, project.OutlineReply{Output: &project.Output{Service: service, Text: output, FirstCrash: health.FirstCrash(record.Trial, service)}})
	}
	if t := record.Transaction; t.Step == state.Undone && t.Document == document {
		lines = append(lines, project.OutlineReply{Outcome: observe.Redact(l, t.Outcome())})
	}
	return lines, nil
}

// startStandby starts a service that has standbys, for its unit. It waits for a trial or a repair that is not yet that far.
func (n node) startStandby(ctx context.Context, group, name string) error {
	e := n.engine(group)
	err := engine.Await(ctx, func() (bool, error) {
		lift, err := e.Fence(ctx, name)
		if err != nil {
			return false, err
		}
		defer lift()
		request, err := observe.Assigned(e.Local, spec.Repair)
		if err != nil {
			return false, err
		}
		status, err := e.Status(ctx, request)
		if err != nil {
			return false, err
		}
		c, err := decide.Standby(status, request, name)
		if c == nil {
			return false, err
		}
		defer noteData(ctx, e)
		return true, e.Start(ctx, c)
	})
	if err != nil {
		return errors.New(observe.Redact(e.Local, err.Error()))
	}
	return nil
}

// noteData records where the containers have their data. The next plan does that again, so a failure is only logged.
func noteData(ctx context.Context, e *engine.Engine) {
	facts, err := e.Observe(context.WithoutCancel(ctx), spec.Request{Purpose: spec.Repair})
	if err == nil && facts.Unreadable == nil {
		err = facts.Record.SaveData(e.Local)
	}
	if err != nil {
		e.Warnf("%v", err)
	}
}
