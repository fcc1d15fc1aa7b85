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
	unlock, err := lock(ctx, l.Path(project.TurnLock))
	if err != nil {
		return err
	}
	defer unlock()
	if l.Hold().Has(o.Service) { // it would write to a copy that is about to be left
		return fmt.Errorf("service %s %w", o.Service, errHeld)
	}
	n.Docker.In().SetIsTerminal(o.Terminal) // Compose checks that, and reads nothing
	options := api.RunOptions{
		Service: o.Service, Name: o.Name, Command: o.Command, Entrypoint: o.Entrypoint, User: o.User,
		Tty: o.Terminal, Interactive: true, AutoRemove: true,
	}
	return n.createAlone(ctx, l, options, func(s service, config *types.ServiceConfig) error {
		isSingle := len(s.Data) > 0 || s.Lock != nil
		switch runsItself := len(o.Command) == 0 && o.Entrypoint == nil; {
		case runsItself && s.hasSchedule:
			return fmt.Errorf("%s has a schedule, and must not run beside one of its runs; name a command", o.Service)
		case runsItself && isSingle:
			return fmt.Errorf("%s has data or standbys, and must not run twice; name a command, or use 'nodectl exec'", o.Service)
		}
		detachFromService(config)
		return nil
	})
}

// createAlone creates a one-off container, and does not start it, so that its output and its exit code
// cannot be missed. The caller has project.TurnLock.
func (n Node) createAlone(ctx context.Context, l project.Local, options api.RunOptions, adapt func(service, *types.ServiceConfig) error) error {
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	services, err := readServices(l, a)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(services, func(s service) bool { return s.Name == options.Service })
	if at < 0 {
		return errNotOurs
	}
	v, err := n.survey(ctx, l, a.Document, services)
	if err != nil {
		return err
	}
	if text := v.lostVolume(ctx, services[at]); text != "" {
		return fmt.Errorf("service %s %s", options.Service, text)
	}
	_, loaded, err := n.load(ctx, l, services)
	if err != nil {
		return err
	}
	one, err := loaded.WithSelectedServices([]string{options.Service}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	one = one.WithoutUnnecessaryResources()
	config := one.Services[options.Service]
	config.PostStart = nil
	config.Logging = &types.LoggingConfig{Driver: "none"} // its output may be the dump of a database
	delete(config.Labels, project.SecretsLabel)           // a new value must not run it again
	if err := adapt(services[at], &config); err != nil {
		return err
	}
	one.Services[options.Service] = config
	for key, network := range one.Networks { // or Compose might replace one
		one.Networks[key] = types.NetworkConfig{Name: network.Name, External: true}
	}
	compose, err := n.composeOn(creator{APIClient: n.Docker.Client()})
	if err != nil {
		return err
	}
	options.IgnoreOrphans, options.Detach, options.NoDeps = true, true, true
	_, err = compose.RunOneOffContainer(ctx, one, options)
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

// detachFromService leaves out what makes a container an instance of its service, or only one container can have.
func detachFromService(s *types.ServiceConfig) {
	s.Ports, s.MacAddress = nil, ""
	s.HealthCheck = &types.HealthCheckConfig{Disable: true}
	maps.DeleteFunc(s.Labels, func(key, _ string) bool {
		return strings.HasPrefix(key, discovery.LabelPrefix) || key == project.LockLabel
	})
	s.Labels = s.Labels.Add(discovery.LabelPrefix+"ignore", "true") // its image may have such labels too
	for _, network := range s.Networks {
		if network != nil {
			network.Ipv4Address, network.Ipv6Address, network.MacAddress = "", "", ""
		}
	}
}
