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
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/condition"
)

// How long a service waits for another service outside a trial. Then it starts anyway.
const (
	patience     = 20 * time.Second
	bootPatience = 5 * time.Minute
)

// firstStartPatience is how long even a trial or a revert waits for a first start on empty data, which mostly takes seconds.
const firstStartPatience = time.Minute

// An update is a decide.Update that is under way. Its errors complete the sentence "service NAME ...".
type update struct {
	*run
	decide.Update
	wait waiter
}

func (u update) execute(ctx context.Context) error {
	if u.Obstacle != "" {
		return errors.New(u.Obstacle)
	}
	if err := u.awaitTurn(ctx); err != nil {
		return err
	}
	if err := u.replace(ctx); err != nil {
		return err
	}
	name := u.Service.Name
	if u.Service.Once {
		return u.failure(ctx, name, u.await(ctx, u.wait, func(status state.Status) condition.Finding { return health.Completed(status, name) }))
	}
	if err := u.rebuildIndexes(ctx); err != nil {
		return err
	}
	if u.plan.Purpose == spec.Boot && u.facts.Wants[name].MayEnd {
		return u.Host.MarkBooted(name)
	}
	return nil
}

// patiently returns the waiter for something that only a trial depends on.
func (u update) patiently() waiter {
	switch u.plan.Purpose {
	case spec.Trial:
		return u.wait
	case spec.Boot:
		return u.until(u.Host.Now().Add(bootPatience), u.wait)
	}
	return u.until(u.Host.Now().Add(patience), u.wait)
}

// trial returns what containers are judged by.
func (u update) trial() state.TrialRecord {
	if !u.isTrial() {
		return state.TrialRecord{}
	}
	return u.record.Trial
}

// focusedOn keeps the cost of an update apart from the number of services.
func (u update) focusedOn(service string) spec.Request {
	request := u.plan.Request
	request.Focus = service
	return request
}

// lookAt is look for a question about one service.
func (u update) lookAt(ctx context.Context, service string) (state.Status, error) {
	if u.status != nil || u.interval > 0 { // nothing has changed since the last sleep, so all updates share one look
		return u.look(ctx)
	}
	return u.Host.Status(ctx, u.focusedOn(service))
}

// observeOwn is observe for a question about the service and its data.
func (u update) observeOwn(ctx context.Context) (*state.Facts, error) {
	return u.observe(ctx, u.focusedOn(u.Service.Name))
}

// awaitTurn waits for the service's secrets and dependencies. Its old containers serve meanwhile.
func (u update) awaitTurn(ctx context.Context) error {
	if u.facts.Wants[u.Service.Name].LacksSecret != "" {
		last := u.await(ctx, u.wait, func(status state.Status) condition.Finding {
			if name := status.Wants[u.Service.Name].LacksSecret; name != "" {
				return condition.Finding{Problem: "lacks the secret " + name}
			}
			return condition.Finding{}
		})
		if last.Problem != "" {
			return last.Cause().Received(last.Problem)
		}
	}
	wait := u.patiently()
	for _, d := range u.Awaits {
		if status, err := u.lookAt(ctx, d.Name); err == nil && health.Healthy(status, u.trial(), d.Name).Problem == "" {
			u.noteProven(ctx, d.Name)
			continue
		}
		isHealthy := func(status state.Status) condition.Finding { return health.Healthy(status, u.trial(), d.Name) }
		last := u.await(ctx, wait, u.unlessOpened(isHealthy))
		switch {
		case last.Problem == "":
			u.noteProven(ctx, d.Name)
		case u.isTrial() && d.Required:
			return fmt.Errorf("waits for %s, which %w", d.Name, u.failure(ctx, d.Name, last))
		default:
			u.Host.Warnf("starting %s, although %s %s", u.Service.Name, d.Name, last.Problem)
		}
	}
	for _, name := range u.Watches {
		last := u.await(ctx, wait, func(status state.Status) condition.Finding {
			return health.Survives(status, u.trial(), name, u.Service.Once)
		})
		if last.Final {
			return fmt.Errorf("was left as it is, because service %s %w; if that needs the new %s first, add it to its depends_on", name, u.failure(ctx, name, last), u.Service.Name)
		}
	}
	if u.ended(ctx) != nil {
		return errors.New("did not start in time")
	}
	return nil
}

// replace is `docker compose up --no-deps SERVICE`.
func (u update) replace(waits context.Context) error {
	ctx := context.WithoutCancel(waits)
	if u.Service.Lock != nil {
		lift, err := u.Host.Fence(waits, u.Service.Name)
		if err != nil {
			return cannotStart(err)
		}
		defer lift()
	}
	if err := u.deliver(ctx); err != nil {
		return err
	}
	created, err := u.create(ctx)
	if err != nil {
		return cannotStart(err)
	}
	own, err := u.containers(ctx, created)
	if err != nil {
		return cannotStart(err)
	}
	handovers := own.Handovers(u.Service)
	mayHaveChanged := len(handovers) > 0
	if u.Order != spec.AtOnce {
		handovers, err = u.roll(waits, handovers)
		if err != nil {
			return err
		}
	}
	for _, h := range handovers {
		if err := u.promote(ctx, h); err != nil {
			return cannotStart(err)
		}
	}
	if mayHaveChanged {
		own, err = u.containers(ctx, created)
	}
	if err != nil {
		return cannotStart(err)
	}
	return cannotStart(u.start(ctx, own))
}

// deliver writes the service's files, unless the facts have changed that the plan relies on.
func (u update) deliver(ctx context.Context) error {
	if err := u.stop(ctx, u.Stop...); err != nil || !u.Confirms {
		return cannotStart(err)
	}
	facts, err := u.observeOwn(ctx)
	if err != nil {
		return cannotStart(err)
	}
	if err := decide.Confirm(facts, u.Service, u.Claims...); err != nil || len(u.Service.Files) == 0 {
		return err
	}
	return cannotStart(u.Host.Deliver(facts, u.Service, decide.Treatments(facts)))
}

func (u update) create(ctx context.Context) (ids []string, err error) {
	if err := u.remove(ctx, u.Remove...); err != nil {
		return nil, err
	}
	u.changed()
	return u.Host.Create(ctx, u.Update)
}

var errRemoved = errors.New("its new container was removed, as by a prune")

// containers returns the service's containers. It fails if a container that was just created is gone, because its
// predecessor would pass for it.
func (u update) containers(ctx context.Context, created []string) (state.Containers, error) {
	status, err := u.lookAt(ctx, u.Service.Name)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(created, func(id string) bool { return status.Containers.Find(id) == nil }) {
		return nil, errRemoved
	}
	return status.Containers.Of(u.Service.Name), nil
}

// start records some containers of the service, and THEN starts each of them that does not run.
func (u update) start(ctx context.Context, containers state.Containers) error {
	if len(containers) == 0 {
		return nil
	}
	name := u.Service.Name
	hasFilled, err := u.fillMounts(ctx, containers)
	if err != nil {
		return err
	}
	before := u.record.Clone()
	if err := u.noteStart(ctx, containers); err != nil {
		return err
	}
	if hasFilled { // a revert keeps those mounts, even if no container ever runs on them
		before.Data[name] = u.record.Data[name]
	}
	if u.Service.Lock != nil { // its unit starts it, maybe never
		u.record.Data[name] = before.Data[name]
		return u.save()
	}
	if err := u.save(); err != nil {
		return err
	}
	for i, c := range slices.Backward(containers) {
		isDone := c.HasStarted && u.facts.Containers.Find(c.ID) == nil                     // it has ended since roll started it
		if c.Condition.Runs() && u.plan.Purpose == spec.Boot && u.Service.HasPostStart() { // its restart policy has started it
			if err := u.Host.PostStart(ctx, c); err != nil {
				return err
			}
		}
		if c.Condition.Runs() || isDone {
			continue
		}
		u.changed()
		if err := u.Host.Start(ctx, c); err != nil {
			return errors.Join(err, u.forgetStart(ctx, before))
		}
		isFirstOfSeveral := i > 0 && i == len(containers)-1
		if isFirstOfSeveral && u.progress != nil && u.Service.Changed && !u.Service.Once {
			u.awaitFirstReplica(ctx, c)
		}
	}
	return nil
}

func (u update) noteStart(ctx context.Context, containers state.Containers) error {
	s := u.Service
	var stamps map[string]string
	if u.ChangesWriter { // the old containers are gone, so the data is at rest
		facts, err := u.observeOwn(ctx)
		if err != nil {
			return err
		}
		stamps = facts.Stamps
	}
	before := u.record.Data[s.Name]
	u.record.NoteStart(containers, state.Start{Stamps: stamps, IsOwn: state.Owns(u.plan.Request, s), IsOnTrial: u.isTrial() && s.Changed})
	if traces := u.record.Trial.Traces; u.Trace != "" && !slices.Contains(traces, u.Trace) {
		u.record.Trial.Traces = append(slices.Clip(traces), u.Trace)
	}
	last := u.record.Runs[s.Name]
	last.HasFailed = false
	last.DefinitionID, last.Fingerprint, last.ConfigHash = s.DefinitionID, u.Fingerprint, containers[0].ConfigHash
	last.IsMigration, last.MigratesUntil, last.DependsOn = s.Once, time.Time{}, nil
	keepsData := slices.ContainsFunc(u.record.Data[s.Name].Places, func(place spec.MountedPlace) bool { return before.Has(place.Location) })
	if !keepsData { // what it has left unfinished is in other places
		last.Preparation = state.Preparation{}
	}
	if u.Prepares != "" {
		last.Preparation = state.Preparation{Kind: u.Prepares, Began: u.Host.Now(), Replaces: u.Replaces}
	}
	if u.Migrates || u.Prepares != "" {
		last.MigratesUntil = u.Deadline
		if soon := u.Host.Now().Add(firstStartPatience); !u.Migrates && soon.Before(u.Deadline) {
			last.MigratesUntil = soon
		}
		last.DependsOn = lists.Map(s.Dependencies, func(d spec.Dependency) string { return d.Name })
	}
	u.record.Runs[s.Name] = last
	return nil
}

// forgetStart takes back the places, the image and the trace of containers that are known never to have run.
func (u update) forgetStart(ctx context.Context, before state.Record) error {
	status, err := u.look(ctx)
	own := status.Containers.Of(u.Service.Name)
	if err != nil || len(own) == 0 || slices.ContainsFunc(own, func(c *state.Container) bool { return c.HasStarted }) {
		return nil
	}
	if u.Service.HasPreStart() {
		before.Trial.Traces = u.record.Trial.Traces
	}
	u.record = before
	return u.save()
}
