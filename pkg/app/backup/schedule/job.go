package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/pipes"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// jobLock + the service is locked while a job runs.
const jobLock = "job."

// RunJobNow is for an operator. Its result counts as the last run's result, and the schedule stays as it is.
func RunJobNow(ctx context.Context, n operation.Node, group, name string, notef func(string, ...any)) (isStandby bool, err error) {
	err = WithTask(n, group, name, func(t *Task) error {
		s, err := t.Definition(ctx)
		if err != nil {
			return err
		}
		job := s.Tasks().Job
		isStandby = job == nil || !projectdir.HoldsLock(n.Root, job.Lock)
		if isStandby {
			return nil
		}
		output := &pipes.Lines{Each: func(line string) { notef("%s", line) }}
		failure := t.runJob(ctx, output, notef)
		_, _ = output.Write([]byte("\n")) // ends the last line, and never fails
		if ctx.Err() != nil {
			return failure
		}
		return errors.Join(failure, t.Record(ctx, failure, func(*runs.Record) {}))
	})
	return isStandby, err
}

// runJob runs a one-off container of the service, after any other run has ended.
func (t *Task) runJob(ctx context.Context, output io.Writer, notef func(string, ...any)) error {
	waiting := time.AfterFunc(time.Second, func() { notef("waiting for the end of another run of %s", t.Service) })
	unlock, err := t.Host().Lock(ctx, jobLock+t.Service)
	waiting.Stop()
	if err != nil {
		return err
	}
	defer unlock()
	s, err := t.Definition(ctx)
	if err != nil {
		return err
	}
	if err := t.getImages(ctx, s); err != nil {
		return err
	}
	name := t.Group + "-" + t.Service + "-job"
	t.discardJob(ctx, name) // of a run whose process was killed
	defer t.discardJob(ctx, name)
	if err := t.createJob(ctx, name, s.Tasks().Job.Lock); err != nil {
		return fmt.Errorf("it cannot start: %w", err)
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM) // Compose has reset all handlers
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	timeout := s.Tasks().Job.Timeout
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(timeout, math.MaxInt64))
	defer cancel()
	t.HasBegun = true
	code, err := t.Node.Attend(ctx, name, nil, output, output)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return operation.TimedOut(timeout)
	}
	if err != nil && ctx.Err() != nil {
		return operation.ErrStopped
	}
	if err != nil {
		return fmt.Errorf("it cannot run: %w", err)
	}
	if code != 0 && output != os.Stdout {
		return fmt.Errorf("it has exited with code %d", code)
	}
	if code != 0 {
		return fmt.Errorf("it has exited with code %d; see 'nodectl logs --unit %s.service'", code, s.Tasks().Unit(t.Group, t.Service))
	}
	return nil
}

func (t *Task) discardJob(ctx context.Context, name string) {
	found, err := t.Node.Docker.Client().ContainerInspect(context.WithoutCancel(ctx), name, client.ContainerInspectOptions{})
	if err != nil || found.Container.Config.Labels[project.GroupLabel] != t.Group {
		return
	}
	if err := t.stopJob(context.WithoutCancel(ctx), name, found.Container); err != nil {
		t.Host().Warnf("cannot stop the job %s: %v", t.Service, err)
	}
	t.Node.Discard(ctx, found.Container.ID)
}

// stopJob goes through the host, so that a mounted database gets the journal that the run has left.
func (t *Task) stopJob(ctx context.Context, name string, c container.InspectResponse) error {
	host := t.Host()
	mounts, err := host.MountsOf(ctx, c)
	if err != nil {
		return err
	}
	return host.Stop(ctx, &state.Container{ID: c.ID, Name: name, Service: t.Service, Mounts: mounts})
}

// createJob waits until no turn, upgrade or move is in the way.
func (t *Task) createJob(ctx context.Context, name, lock string) error {
	host := t.Host()
	unlock, err := host.LockWhen(ctx, project.TurnLock, func() bool {
		return !slices.Contains(t.Local.Hold().Services, t.Service) && !host.IsOnTrial() && !entrance.IsClosed(t.Local)
	})
	if err != nil {
		return err
	}
	defer unlock()
	return host.CreateOneOff(ctx, api.RunOptions{Service: t.Service, Name: name}, func(_ spec.Service, config *types.ServiceConfig) error {
		config.Labels = config.Labels.Add(project.LockLabel, lock)
		return nil
	})
}
