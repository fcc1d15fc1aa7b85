package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func inProject(l project.Local) client.Filters {
	return client.Filters{}.Add("label", api.ProjectLabel+"="+l.Group)
}

// ofGroup leaves out the containers of `docker compose run`.
func ofGroup(l project.Local) client.Filters {
	return inProject(l).Add("label", project.GroupLabel+"="+l.Group, api.OneoffLabel+"=False", api.ConfigHashLabel)
}

// containers returns those of a service or, without a name, of the group.
func (n Node) containers(ctx context.Context, l project.Local, service string) ([]container.Summary, error) {
	filters := ofGroup(l)
	if service != "" {
		filters = filters.Add("label", api.ServiceLabel+"="+service)
	}
	found, err := n.Docker.Client().ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers: %w", err)
	}
	return found.Items, nil
}

// remove stops a container as `docker stop` does, which drains it, and keeps its volumes.
func (n Node) remove(ctx context.Context, id string) error {
	if _, err := n.Docker.Client().ContainerStop(ctx, id, client.ContainerStopOptions{}); err != nil {
		return err
	}
	_, err := n.Docker.Client().ContainerRemove(ctx, id, client.ContainerRemoveOptions{Force: true})
	return err
}

func (r *run) stop(ctx context.Context, service string) error {
	if err := r.stopOneOffs(ctx, r.local, service); err != nil {
		return err
	}
	containers, err := r.containers(ctx, r.local, service)
	if err != nil {
		return err
	}
	for _, c := range containers {
		if _, err := r.Docker.Client().ContainerStop(ctx, c.ID, client.ContainerStopOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// removeOthers removes the containers of the services that the node no longer runs. They go first,
// because their successors may need their ports.
func (v *survey) removeOthers(ctx context.Context) error {
	for _, c := range v.found.Containers { // the newest first, which depend on the others
		name := c.Config.Labels[api.ServiceLabel]
		if v.wants(name) {
			continue
		}
		if err := v.stopOneOffs(ctx, v.local, name); err != nil {
			return err
		}
		if err := v.remove(ctx, c.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("cannot remove service %s: %w", name, err)
		}
	}
	startsOthers := !v.restores && slices.ContainsFunc(v.services, func(s service) bool { return s.changed })
	for name, old := range v.records {
		if !startsOthers || v.wants(name) || old.SettledIn != "" {
			continue
		}
		old.SettledIn = v.document
		v.records[name] = old
		if err := v.saveRecord(name); err != nil {
			v.warnf(v.local, "%v", err) // a later service may then be taken for its successor
		}
	}
	return nil
}

// takeDown leaves the volumes, and the files that the services have written.
func (n Node) takeDown(ctx context.Context, l project.Local, document string) error {
	if _, err := os.Stat(l.Path(composeFile)); errors.Is(err, os.ErrNotExist) {
		return nil // connecting would start boxd for nothing
	}
	v, err := n.survey(ctx, l, document, nil)
	if err != nil {
		return err
	}
	if err := v.save(); err != nil {
		return err
	}
	if err := v.removeOthers(ctx); err != nil {
		return err
	}
	if err := n.removeNetworks(ctx, l); err != nil {
		return err
	}
	if err := v.shipment().sweep(); err != nil {
		return err
	}
	return os.Remove(l.Path(composeFile))
}

// clearFailed removes what is left of a service that a reverted trial ran once, unless it completed.
func (r *run) clearFailed(ctx context.Context, s service) error {
	if r.mode.trial || r.isIn(ctx, s, completed) {
		return nil
	}
	containers, err := r.containers(ctx, r.local, s.Name)
	for _, c := range containers {
		err = errors.Join(err, r.remove(ctx, c.ID))
	}
	if err != nil {
		return fmt.Errorf("cannot be removed: %w", err)
	}
	return nil
}
