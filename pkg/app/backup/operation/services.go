package operation

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// StartPatience is how long a dump waits for its service to work, as after a boot.
const StartPatience = 2 * time.Minute

// AwaitCalm returns the assignment at a time when neither a trial nor a migration changes the data.
func (o *Operation) AwaitCalm(ctx context.Context) (a project.Assignment, err error) {
	err = o.InTurn(ctx, func() error {
		if err := o.CheckCalm(); err != nil {
			return err
		}
		facts, err := o.Look(ctx)
		if err != nil {
			return err
		}
		if _, err := decide.Pause(facts, nil); err != nil {
			return err
		}
		a, err = o.Local.Assignment()
		return err
	})
	return a, err
}

// AwaitService returns a container of a service when that is healthy.
func (o *Operation) AwaitService(ctx context.Context, s project.Service, patience time.Duration) (*state.Container, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return AwaitHealth(ctx, o.Host(), spec.Decode(s))
}

// CheckStops fails if any of the given containers was killed, unless SIGKILL is its stop signal.
func (o *Operation) CheckStops(ctx context.Context, stopped state.Containers) error {
	for _, c := range stopped {
		found, err := o.Boxd().ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
		if err != nil {
			return err
		}
		wantsKill := slices.Contains([]string{"9", "KILL", "SIGKILL"}, strings.ToUpper(found.Container.Config.StopSignal))
		if found.Container.State.ExitCode == 128+int(unix.SIGKILL) && !wantsKill {
			return fmt.Errorf("service %s did not exit at its stop signal and was killed, so its files may be half written; raise its stop_grace_period or, if it ignores the signal, set stop_signal to one that it obeys, or give it 'init: true'", c.Service)
		}
	}
	return nil
}

// BringBack waits until what was healthy before a pause is so again. It goes in the order of the dependencies,
// and starts a service that has exited for want of another.
func (o *Operation) BringBack(ctx context.Context, healthy state.Containers, before project.Assignment) error {
	for _, assigned := range before.Services {
		s, err := o.Local.Definition(assigned.DefinitionID)
		if err != nil || s.Completes || s.Lock != nil || len(healthy.Of(s.Name)) == 0 { // a turn prunes definitions
			continue
		}
		err = o.InTurn(ctx, func() error {
			return o.CarryOut(ctx, nil, func(f *state.Facts) (decide.Plan, error) { return decide.Revive(f, healthy.Of(s.Name)) })
		})
		if err == nil {
			_, err = o.AwaitService(ctx, s, rollout.MaxTimeout) // its health check gives up earlier
		}
		if now, _ := o.Local.Assignment(); !reflect.DeepEqual(now, before) { // that turn answers for the services
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SlowStart is how long a service that is starting may fail its health check.
const SlowStart = time.Minute

// AwaitHealth returns a container of a service.
func AwaitHealth(ctx context.Context, host *engine.Engine, s spec.Service) (*state.Container, error) {
	var running state.Containers
	err := host.Executor(ctx).Await(ctx, spec.Request{Purpose: spec.Repair, Services: []spec.Service{s}}, func(status state.Status) condition.Finding {
		running = status.Containers.Of(s.Name).Active()
		f := health.Healthy(status, state.TrialRecord{}, s.Name)
		if len(running) > 0 && status.Now.Sub(running[0].StartedAt) < SlowStart {
			f.Final = false
		}
		return f
	})
	if err != nil || len(running) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("service %s has no container that runs", s.Name))
	}
	return running[0], nil
}
