package runner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	discovery "github.com/corebox-os/corebox/pkg/cluster/service"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// CreateOneOff is `docker compose run --rm --no-deps`, but for the start. It waits for a turn of the group to end.
func (n Node) CreateOneOff(ctx context.Context, o project.OneOff) project.Verdict {
	l := project.Local{Root: n.Root, Group: o.Group}
	if err := n.createOneOff(ctx, l, o); err != nil {
		return project.Verdict{Problem: redact(l, err.Error())}
	}
	return project.Verdict{}
}

func (n Node) createOneOff(ctx context.Context, l project.Local, o project.OneOff) error {
	unlock, err := lock(ctx, l.Path("lock"))
	if err != nil {
		return err
	}
	defer unlock()
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	services, err := readServices(l, a)
	if err != nil {
		return err
	}
	isSingle := slices.ContainsFunc(services, func(s service) bool { return s.Name == o.Service && (len(s.Data) > 0 || s.Lock != nil) })
	if isSingle && len(o.Command) == 0 && o.Entrypoint == nil {
		return fmt.Errorf("%s has data or standbys, and must not run twice; name a command, or use 'nodectl exec'", o.Service)
	}
	_, loaded, err := n.load(ctx, l, services)
	if err != nil {
		return err
	}
	one, err := loaded.WithSelectedServices([]string{o.Service}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	one = one.WithoutUnnecessaryResources()
	one.Services[o.Service] = asOneOff(one.Services[o.Service])
	for key, network := range one.Networks { // or Compose might replace one
		one.Networks[key] = types.NetworkConfig{Name: network.Name, External: true}
	}
	compose, err := n.composeOn(creator{APIClient: n.Docker.Client()})
	if err != nil {
		return err
	}
	n.Docker.In().SetIsTerminal(o.Terminal) // Compose checks that, and reads nothing
	_, err = compose.RunOneOffContainer(ctx, one, api.RunOptions{
		CreateOptions: api.CreateOptions{IgnoreOrphans: true},
		Service:       o.Service, Name: o.Name, Command: o.Command, Entrypoint: o.Entrypoint, User: o.User,
		Tty: o.Terminal, Interactive: true, Detach: true, AutoRemove: true, NoDeps: true,
	})
	return err
}

// stopOneOffs stops those of a service, because they can write to its data.
func (n Node) stopOneOffs(ctx context.Context, l project.Local, service string) error {
	filters := inProject(l).Add("label", project.GroupLabel+"="+l.Group, api.ServiceLabel+"="+service, api.OneoffLabel+"=True")
	found, err := n.Docker.Client().ContainerList(ctx, client.ContainerListOptions{Filters: filters})
	if err != nil {
		return fmt.Errorf("cannot list the containers: %w", err)
	}
	for _, c := range found.Items {
		if _, err := n.Docker.Client().ContainerStop(ctx, c.ID, client.ContainerStopOptions{}); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("cannot stop %s: %w", c.Names[0][1:], err)
		}
	}
	return nil
}

// asOneOff leaves out what makes a container an instance of its service, or only one container can have.
func asOneOff(s types.ServiceConfig) types.ServiceConfig {
	s.Ports, s.MacAddress, s.PostStart = nil, "", nil
	s.HealthCheck = &types.HealthCheckConfig{Disable: true}
	s.Logging = &types.LoggingConfig{Driver: "none"} // its output may be the dump of a database
	maps.DeleteFunc(s.Labels, func(key, _ string) bool {
		return strings.HasPrefix(key, discovery.LabelPrefix) || key == project.LockLabel || key == project.SecretsLabel
	})
	s.Labels = s.Labels.Add(discovery.LabelPrefix+"ignore", "true") // its image may have such labels too
	for _, network := range s.Networks {
		if network != nil {
			network.Ipv4Address, network.Ipv6Address, network.MacAddress = "", "", ""
		}
	}
	return s
}
