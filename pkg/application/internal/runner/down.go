package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func inProject(l project.Local) client.Filters {
	return client.Filters{}.Add("label", api.ProjectLabel+"="+l.Group)
}

// containers returns those of a service or, without a name, of the group. Those of `docker compose run` do not count.
func (n Node) containers(ctx context.Context, l project.Local, service string) ([]container.Summary, error) {
	filters := inProject(l).Add("label", project.GroupLabel+"="+l.Group, api.OneoffLabel+"=False", api.ConfigHashLabel)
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

// removeOthers removes the containers of the services that the node no longer runs. They go first,
// because their successors may need their ports.
func (n Node) removeOthers(ctx context.Context, l project.Local, kept []service) error {
	containers, err := n.containers(ctx, l, "")
	if err != nil {
		return err
	}
	for _, c := range containers { // the newest first, which depend on the others
		name := c.Labels[api.ServiceLabel]
		if slices.ContainsFunc(kept, func(s service) bool { return s.Name == name }) {
			continue
		}
		if err := keepVolumes(l, c); err != nil {
			return fmt.Errorf("cannot keep the volumes of service %s: %w", name, err)
		}
		if err := n.remove(ctx, c.ID); err != nil {
			return fmt.Errorf("cannot remove service %s: %w", name, err)
		}
	}
	return nil
}

// takeDown leaves the volumes, and the files that the services have written.
func (n Node) takeDown(ctx context.Context, l project.Local) error {
	if _, err := os.Stat(l.Path(composeFile)); errors.Is(err, os.ErrNotExist) {
		return nil // connecting would start boxd for nothing
	}
	if err := n.removeOthers(ctx, l, nil); err != nil {
		return err
	}
	networks, err := n.Docker.Client().NetworkList(ctx, client.NetworkListOptions{Filters: inProject(l)})
	if err != nil {
		return err
	}
	for _, network := range networks.Items {
		if _, err := n.Docker.Client().NetworkRemove(ctx, network.ID, client.NetworkRemoveOptions{}); err != nil {
			n.warnf(l, "the network %s stays: %v", network.Name, err) // another project may use it
		}
	}
	if err := newShipment(l, nil).sweep(); err != nil {
		return err
	}
	return os.Remove(l.Path(composeFile))
}

// clearFailed removes what is left of a service that a reverted trial ran once, unless it completed.
func (r *run) clearFailed(ctx context.Context, s service) error {
	if done, _ := r.isIn(ctx, s, completed); done || r.mode.trial {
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
