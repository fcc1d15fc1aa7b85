package runner

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file replaces the containers of a service one at a time. Compose decides which are outdated,
// and creates their successors. boxd keeps the traffic with the old container until that is stopped.
// See docs/adr/0120-start-first.md.

// A successor is a container that Compose has created to replace another, and has not yet renamed.
type successor struct {
	container.Summary
	name string            // its final one
	old  container.Summary // the zero value once that is gone
}

func isRunning(c container.Summary) bool { return c.State == container.StateRunning }

// successors finds them by the names that Compose gives them: the old container's short ID, and the final name.
func (r *run) successors(ctx context.Context, s service) (all []successor, err error) {
	containers, err := r.containers(ctx, r.local, s.Name)
	for _, c := range containers {
		name := strings.TrimPrefix(c.Names[0], "/")
		parts := regexp.MustCompile(`^([0-9a-f]{12})_(.+)$`).FindStringSubmatch(name)
		if parts == nil || name == field[string](s.Definition, "container_name") {
			continue
		}
		next := successor{Summary: c, name: parts[2]}
		if at := slices.IndexFunc(containers, func(old container.Summary) bool { return strings.HasPrefix(old.ID, parts[1]) }); at >= 0 {
			next.old = containers[at]
		}
		all = append(all, next)
	}
	slices.SortFunc(all, func(a, b successor) int { return strings.Compare(a.name, b.name) })
	return all, err
}

// rolls is false where two versions must not run at once. The revision of the containers that the
// service has may have had data or standbys too.
func (r *run) rolls(s service) bool {
	hadData := slices.ContainsFunc(r.records[s.Name].Places, func(p place) bool {
		_, isShipped := r.shipped(p)
		return !p.ReadOnly && (p.Volume != "" || isShipped || !project.IsSystemPath(p.Source))
	})
	hadLock := slices.ContainsFunc(r.containersOf(s.Name), func(c container.InspectResponse) bool { return c.Config.Labels[project.LockLabel] != "" })
	if len(s.Data) > 0 || s.Once || hadData || hadLock {
		return false
	}
	parallelism := s.UpdateConfig().Parallelism
	allAtOnce := parallelism != nil && *parallelism == 0
	return s.StartsFirst() || s.Scale() > 1 && !allAtOnce
}

// roll replaces the outdated containers of a service that asks for that, and leaves all else to
// Compose. The caller holds changing, which roll gives up while it waits. Only those waits end with ctx.
func (r *run) roll(ctx context.Context, one *types.Project, s service) error {
	if !r.rolls(s) {
		return nil
	}
	steps := context.WithoutCancel(ctx)
	if err := r.resume(steps, s); err != nil {
		return err
	}
	pending, err := r.createSuccessors(steps, one, s)
	for err == nil && len(pending) > 0 {
		err = r.succeed(ctx, one, s, pending[0])
		pending = pending[1:]
	}
	if err == nil {
		return nil
	}
	if err := r.abort(steps, s); err != nil {
		r.warnf(r.local, "cannot remove the new containers of %s: %v", s.Name, err) // the next run does
	}
	if r.mode.trial || ctx.Err() != nil {
		return err
	}
	r.warnf(r.local, "replacing the containers of %s at once, after this failure: %v", s.Name, err) // nothing may prevent a revert
	return nil
}

// resume ends the replacements that a crash has interrupted.
func (r *run) resume(ctx context.Context, s service) error {
	pending, err := r.successors(ctx, s)
	if err != nil {
		return err
	}
	for _, next := range pending {
		mayHaveTraffic := r.isIn(ctx, s, serves(next.ID)) // the old one may be in the middle of its stop
		if isRunning(next.old) && !mayHaveTraffic {
			continue
		}
		if err := r.promote(ctx, next); err != nil {
			return err
		}
	}
	return r.abort(ctx, s)
}

// abort removes the successors whose old containers still exist.
func (r *run) abort(ctx context.Context, s service) error {
	pending, err := r.successors(ctx, s)
	for _, next := range pending {
		if next.old.ID != "" {
			err = errors.Join(err, r.remove(ctx, next.ID))
		}
	}
	return err
}

// createSuccessors creates none for a service that has nothing to keep running.
func (r *run) createSuccessors(ctx context.Context, one *types.Project, s service) ([]successor, error) {
	containers, err := r.containers(ctx, r.local, s.Name)
	if err != nil || !slices.ContainsFunc(containers, isRunning) {
		return nil, err
	}
	engine := creator{APIClient: r.Docker.Client()}
	for _, c := range containers {
		engine.kept = append(engine.kept, c.ID)
	}
	compose, err := r.composeOn(engine)
	if err != nil {
		return nil, err
	}
	if err := compose.Create(ctx, one, createOptions(s.Name)); err != nil {
		return nil, err
	}
	return r.successors(ctx, s)
}

// succeed replaces one container, and returns when the new one serves.
func (r *run) succeed(ctx context.Context, one *types.Project, s service, next successor) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	steps := context.WithoutCancel(ctx)
	overlaps := s.StartsFirst() && isRunning(next.old)
	if !overlaps {
		if err := r.promote(steps, next); err != nil {
			return err
		}
	}
	compose, err := r.composeOn(starter{r.Docker.Client(), next.Summary})
	if err != nil {
		return err
	}
	if err := compose.Start(steps, r.local.Group, api.StartOptions{Project: one, Services: []string{s.Name}}); err != nil {
		return err
	}

	r.changing.Unlock()
	defer r.changing.Lock()
	if !r.mode.trial {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.mode.patience)
		defer cancel()
	}
	if err := r.awaitState(ctx, s, keepsServing(next.ID, !overlaps && s.Completes)); err != nil {
		return notServing{err}
	}
	if !overlaps {
		return nil
	}
	return r.promote(steps, next)
}

// notServing is the failure of a container that did start. Its text completes the sentence "service NAME ...".
type notServing struct{ error }

// promote removes the old container, and gives the successor its name.
func (r *run) promote(ctx context.Context, next successor) error {
	if next.old.ID != "" {
		if err := r.remove(ctx, next.old.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("cannot remove the old container: %w", err)
		}
	}
	_, err := r.Docker.Client().ContainerRename(ctx, next.ID, client.ContainerRenameOptions{NewName: next.name})
	return err
}
