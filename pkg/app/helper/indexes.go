//go:build !client

package helper

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An indexer is the execute.Indexer of a project. It keeps its state in project.Indexes, which noded reports.
type indexer struct {
	boxd  client.APIClient
	local projectdir.Local
}

func (x indexer) Expect(ctx context.Context, c *state.Container, hasChanged bool) error {
	found, err := x.boxd.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return fmt.Errorf("could not be inspected: %w", err)
	}
	hasPostgres := slices.ContainsFunc(found.Container.Mounts, func(m container.MountPoint) bool {
		return m.RW && m.Source != "" && len(observe.VersionsOfPostgres(m.Source+"/")) > 0 // the source may be a link
	})
	earlier := x.local.Indexes()[c.Service]
	return x.set(c.Service, project.Indexes{IsDue: hasPostgres, HasChanged: hasChanged || earlier.HasChanged})
}

func (x indexer) IsDue(service string) bool { return x.local.Indexes()[service].IsDue }

func (x indexer) set(service string, next project.Indexes) error {
	if err := x.local.SetIndexes(service, next); err != nil {
		return fmt.Errorf("has indexes whose state cannot be recorded: %w", err)
	}
	return nil
}

func (x indexer) Rebuild(ctx context.Context, c *state.Container) error {
	earlier := x.local.Indexes()[c.Service]
	server, err := database.AwaitPostgres(ctx, x.boxd, c.ID)
	switch {
	case errors.Is(err, database.ErrNoLogin) && earlier.HasChanged:
		const note = "may have another collation library than before, which the node cannot check (%v); if Postgres logs a collation version mismatch, run REINDEX DATABASE in each database"
		return x.set(c.Service, project.Indexes{Note: fmt.Sprintf(note, err)})
	case errors.Is(err, database.ErrNoLogin), err == nil && server == nil:
		return x.set(c.Service, project.Indexes{})
	case err != nil:
		earlier.Failure = err.Error()
		return x.set(c.Service, earlier)
	}
	rebuilt, broken, err := server.Reindex(ctx, earlier)
	next := project.Indexes{IsDue: true, HasChanged: earlier.HasChanged, Broken: broken}
	switch {
	case ctx.Err() != nil && err != nil:
		next.Broken, next.Failure = earlier.Broken, context.Cause(ctx).Error()
	case err != nil:
		next.Broken, next.Failure = earlier.Broken, err.Error()
	case len(broken) == 0:
		next = project.Indexes{}
	}
	if rebuilt > 0 {
		next.Note = fmt.Sprintf("has another collation library than before, so the node has rebuilt %d of its indexes", rebuilt)
	}
	if err := x.set(c.Service, next); err != nil || !next.IsDue {
		return err
	}
	problem, fix := next.Problem()
	if fix == "" {
		return errors.New(problem)
	}
	return fmt.Errorf("%s; %s", problem, fix)
}

// finishIndexes repeats the checks that are due. It returns the notes of all checks, each only once, and fails for an index that stays broken.
func finishIndexes(ctx context.Context, e *engine.Engine, request spec.Request) (notes []string, failure error) {
	x := indexer{e.Engine, e.Local}
	if len(x.local.Indexes()) == 0 || e.IsOnTrial() {
		return nil, nil
	}
	unlock, err := e.Lock(ctx, project.TurnLock)
	if err != nil {
		return nil, err
	}
	defer unlock()
	status, err := e.Status(ctx, request)
	if err != nil {
		return nil, err
	}
	for _, s := range request.Services {
		running := status.Containers.Of(s.Name).Active()
		if len(running) > 0 && x.IsDue(s.Name) {
			if err := x.Rebuild(ctx, running[0]); err != nil {
				failure = errcode.Cause{Service: s.Name}.Mark(fmt.Errorf("service %s %w; %s tries again", s.Name, err, advice.Words{}.Quote("start", e.Local.Group)))
			}
		}
		if left := x.local.Indexes()[s.Name]; left.Note != "" {
			notes = append(notes, "service "+s.Name+" "+left.Note)
			left.Note = ""
			if err := x.set(s.Name, left); err != nil { // the note then comes again
				e.Warnf("service %s %v", s.Name, err)
			}
		}
	}
	return notes, failure
}
