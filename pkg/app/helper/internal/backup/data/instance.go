package data

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/health"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file runs a second instance of a service, as a project of its own.

const (
	// instancePatience is how long an instance may take to become healthy, and to stop.
	instancePatience = 10 * time.Minute
	// slowStart is how long a service that is starting may fail its health check.
	slowStart = time.Minute
)

type instance struct {
	*repository
	project   *engine.Engine
	defined   spec.Service
	container *state.Container
	setup
	withheld string // see setup.isolate
}

// withInstanceSpace is whileSpaceLasts, also for what a container writes to its own layer and volumes.
func (o *operation) withInstanceSpace(ctx context.Context, dirs []string, work func(context.Context) error) error {
	found, err := o.Docker.Client().Info(ctx, client.InfoOptions{})
	if err != nil {
		return err
	}
	return whileSpaceLasts(ctx, append(dirs, o.local.Path(), found.Info.DockerRootDir), work)
}

// spareMemory returns half of what the node has available.
func spareMemory() (int64, error) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "MemAvailable:")
	var kibibytes int64
	_, err = fmt.Sscan(rest, &kibibytes)
	return kibibytes << 10 / 2, err
}

// startInstance returns when it is healthy. The caller removes it, also after an error.
func (r *repository) startInstance(ctx context.Context, u setup) (*instance, error) {
	root, err := r.stage(r.local.Path())
	l := project.Local{Root: root, Group: r.local.Group + cmp.Or(u.suffix, "_restore")} // no group can have that name
	i := &instance{repository: r, project: r.host(l), setup: u}
	if err != nil {
		return i, err
	}
	if err := i.define(u); err != nil {
		return i, err
	}
	ctx, cancel := context.WithTimeout(ctx, instancePatience)
	defer cancel()
	if _, err := i.project.Executor(ctx).Converge(ctx, spec.Request{Purpose: spec.Trial, Services: []spec.Service{i.defined}}); err != nil {
		return i, i.cannotStart(ctx, err)
	}
	return i, i.await(ctx)
}

func (i *instance) define(u setup) (err error) {
	u.memory, err = spareMemory()
	if err != nil {
		return err
	}
	for _, a := range u.arrivals {
		if u.fills(a) {
			continue
		}
		if err := makeLike(a.staged, a.place.Path); err != nil {
			return err
		}
	}
	s, withheld := u.isolate(i.service, i.local.Group)
	i.defined, i.withheld = spec.Decode(s), withheld
	i.defined.Changed = true
	i.defined.Consent.ShareData = true // its directory may be inside the mount point of the service's
	l := i.project.Local
	if err := os.MkdirAll(l.PartPath(""), 0o700); err != nil {
		return err
	}
	if err := os.Symlink(filepath.Join(i.Root, "run"), filepath.Join(l.Root, "run")); err != nil { // for its secrets
		return err
	}
	return os.WriteFile(l.PartPath(s.Name), project.Pack(spec.Encode(project.Service{Name: s.Name, Hidden: s.Hidden})), 0o600) // for their redaction
}

func (i *instance) await(ctx context.Context) (err error) {
	i.container, err = awaitHealth(ctx, i.project, i.defined)
	if err != nil {
		return i.cannotStart(ctx, err)
	}
	return nil
}

func (i *instance) containers(ctx context.Context) state.Containers {
	status, _ := i.project.Status(context.WithoutCancel(ctx), spec.Request{}) // the end of the operation removes what is left
	return status.Containers
}

func (i *instance) cannotStart(ctx context.Context, err error) error {
	return i.explain(ctx, fmt.Errorf("the new instance of %w", err))
}

// explain prints the instance's last output, unless the failure is nil.
func (i *instance) explain(ctx context.Context, failure error) error {
	if failure == nil {
		return nil
	}
	for _, c := range i.containers(ctx) {
		for line := range strings.Lines(i.project.Output(ctx, c)) {
			i.notef("%s | %s", c.Service, strings.TrimSpace(line))
		}
	}
	return i.blame(ctx, failure)
}

// blame excuses a failure that the limit of a trial has caused.
func (i *instance) blame(ctx context.Context, failure error) error {
	for _, c := range i.containers(ctx) {
		found, err := i.Docker.Client().ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
		if err == nil && i.isTrial && found.Container.State.OOMKilled {
			return hindrance("the node has no free memory for a trial")
		}
	}
	return failure
}

// stop gives it time, because many programs save their data when they stop.
func (i *instance) stop(ctx context.Context) error {
	patience := max(instancePatience, i.service.StopGrace())
	slow := time.AfterFunc(30*time.Second, func() {
		i.notef("waiting up to %v for the new instance of %s to exit; if it ignores its stop signal, set stop_signal to one that it obeys, or give it 'init: true'", patience, i.service.Name)
	})
	defer slow.Stop()
	if _, err := i.Docker.Client().ContainerStop(ctx, i.container.ID, client.ContainerStopOptions{Timeout: new(int(patience.Seconds()))}); err != nil {
		return err
	}
	return i.checkStops(ctx, state.Containers{i.container})
}

func (i *instance) restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, instancePatience)
	defer cancel()
	if err := i.project.Start(ctx, i.container); err != nil {
		return err
	}
	return i.await(ctx)
}

// remove kills it, because it may be filling the disk.
func (i *instance) remove(ctx context.Context) {
	for _, c := range i.containers(ctx) {
		_, _ = i.Docker.Client().ContainerRemove(context.WithoutCancel(ctx), c.ID, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true}) // see containers
	}
	_ = os.RemoveAll(i.project.Local.Root) // likewise
}

// awaitHealth returns a container of a service.
func awaitHealth(ctx context.Context, host *engine.Engine, s spec.Service) (*state.Container, error) {
	var running state.Containers
	err := host.Executor(ctx).Await(ctx, spec.Request{Purpose: spec.Repair, Services: []spec.Service{s}}, func(status state.Status) condition.Finding {
		running = status.Containers.Of(s.Name).Active()
		f := health.Healthy(status, state.Trial{}, s.Name)
		if len(running) > 0 && status.Now.Sub(running[0].StartedAt) < slowStart {
			f.Final = false
		}
		return f
	})
	if err != nil || len(running) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("service %s has no container that runs", s.Name))
	}
	return running[0], nil
}
