//go:build !client

package follower

import (
	"context"
	"fmt"
	"slices"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is a node's side of a turn that stops services.

// withoutSidecars leaves out the services that cannot run because their hosts have gone.
func (p *preparation) withoutSidecars(services []project.Assigned) []project.Assigned {
	isGone := func(name string) bool {
		return !slices.ContainsFunc(services, func(s project.Assigned) bool { return s.Name == name })
	}
	for {
		at := slices.IndexFunc(services, func(s project.Assigned) bool { return slices.ContainsFunc(p.services[s.DefinitionID].Hosts(), isGone) })
		if at < 0 {
			return services
		}
		services = slices.Delete(services, at, at+1)
	}
}

// checkStopped fails while a service runs that the node no longer has. A restore succeeds whatever
// happens to the containers, and the coordinator would then start that service's successor.
func checkStopped(ctx context.Context, l projectdir.Local) error {
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	boxd, err := boxconn.Client(local.Root(l.Root))
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	filters := client.Filters{}.Add("label", project.GroupLabel+"="+l.Group, "com.docker.compose.oneoff=False")
	running, err := boxd.ContainerList(ctx, client.ContainerListOptions{Filters: filters})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range running.Items {
		name := c.Labels["com.docker.compose.service"]
		if !slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == name }) {
			return fmt.Errorf("cannot stop service %s; see the node's log of noded", name)
		}
	}
	return nil
}
