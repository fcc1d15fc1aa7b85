package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// Start starts a service that has standbys, for its unit. It waits until a trial or a repair has
// created the container, and until the services that the node has lost are gone.
func (n Node) Start(ctx context.Context, group, name string) error {
	l := project.Local{Root: n.Root, Group: group}
	var services []service
	err := await(ctx, func() (bool, error) {
		a, err := l.Assignment()
		if err != nil {
			return false, err
		}
		containers, err := n.containers(ctx, l, "")
		if err != nil || !isReady(name, a, containers) {
			return false, err
		}
		services, err = readServices(l, a)
		return true, err
	})
	if err != nil {
		return err
	}
	at := slices.IndexFunc(services, func(s service) bool { return s.Name == name })
	if at < 0 {
		return fmt.Errorf("group %s has no service %s on this node", group, name)
	}
	if err := awaitSecrets(ctx, l, services[at]); err != nil {
		return err
	}
	unlock, err := lock(ctx, l.Path("lock."+name))
	if err != nil {
		return err
	}
	defer unlock()
	compose, loaded, err := n.load(ctx, l, services)
	if err != nil {
		return errors.New(redact(l, err.Error()))
	}
	one, err := loaded.WithSelectedServices([]string{name}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	defer n.remember(ctx, l)
	return compose.Start(ctx, group, api.StartOptions{Project: one, Services: []string{name}})
}

func isReady(name string, a project.Assignment, containers []container.Summary) (exists bool) {
	for _, c := range containers {
		service := c.Labels[api.ServiceLabel]
		isAssigned := slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == service })
		if !isAssigned && c.State == container.StateRunning {
			return false
		}
		exists = exists || service == name
	}
	return exists
}
