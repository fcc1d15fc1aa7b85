package engine

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (e *Engine) Define(ctx context.Context, r spec.Request, keptNetworks []state.Network) error {
	for _, s := range r.Services {
		if err := e.setStandIn(s); err != nil { // a full disk must not prevent a boot or a revert
			e.Warnf("cannot record the image of service %s: %v", s.Name, err)
		}
	}
	text := spec.Render(e.Local.Group, filepath.Join(e.Local.Root, local.SecretsDir), r)
	if err := state.Write(e.Local, spec.ComposeFile, text); err != nil {
		return err
	}
	if err := e.load(ctx, r); err != nil {
		return err
	}
	for _, n := range keptNetworks {
		e.project.Networks[n.Key] = types.NetworkConfig{Name: n.Name, External: true}
	}
	return nil
}

func (e *Engine) setStandIn(s spec.Service) error {
	if s.DefinitionID == "" {
		return nil
	}
	if s.InPlaceOf == "" {
		return e.Local.SetStandIn(s.DefinitionID, nil)
	}
	definition, err := e.Local.Definition(s.DefinitionID)
	if err != nil {
		return err
	}
	return e.Local.SetStandIn(s.InPlaceOf, s.StandIn(definition))
}

func (e *Engine) Undefine() error { return os.RemoveAll(e.Local.Path(spec.ComposeFile)) }

func (e *Engine) load(ctx context.Context, r spec.Request) error {
	library, err := e.composeOn(e.Engine)
	if err != nil {
		return err
	}
	// The limit is against aliases that multiply. This file has none, but has each port of a range.
	unlimited := cli.WithLoadOptions(func(o *loader.Options) { o.MaxNodeVisits = math.MaxInt })
	e.project, err = library.LoadProject(ctx, api.ProjectLoadOptions{
		ProjectName: e.Local.Group, ConfigPaths: []string{e.Local.Path(spec.ComposeFile)}, Offline: true,
		ProjectOptionsFns: []cli.ProjectOptionsFn{unlimited},
	})
	if err != nil {
		return err
	}
	for _, s := range slices.Backward(r.Services) {
		maps.Copy(e.project.Environment, s.Variables)
	}
	return nil
}

// Project returns the node's compose.yaml as Compose reads it.
func (e *Engine) Project(ctx context.Context) (*types.Project, error) {
	if e.project != nil {
		return e.project, nil
	}
	r, err := observe.Assigned(e.Local, spec.Repair)
	if err != nil {
		return nil, err
	}
	err = e.load(ctx, r)
	return e.project, err
}

// only returns a copy of the project that has one service.
func (e *Engine) only(ctx context.Context, service string) (*types.Project, error) {
	all, err := e.Project(ctx)
	if err != nil {
		return nil, err
	}
	return all.WithSelectedServices([]string{service}, types.IgnoreDependencies)
}

func (e *Engine) Create(ctx context.Context, u decide.Update) (ids []string, err error) {
	s := u.Service
	for _, number := range u.Revive { // Compose gives a container a certain number only if it replaces a container with that number
		labels := map[string]string{
			project.GroupLabel: e.Local.Group, api.ProjectLabel: e.Local.Group, api.ServiceLabel: s.Name,
			api.ContainerNumberLabel: number, api.OneoffLabel: "False", api.ConfigHashLabel: state.PlaceholderHash,
		}
		_, err := e.Engine.ContainerCreate(ctx, client.ContainerCreateOptions{
			Config:     &container.Config{Image: s.Image.Name, Entrypoint: []string{"/nonexistent"}, Labels: labels},
			HostConfig: &container.HostConfig{Mounts: u.Inherit[number], NetworkMode: "none"},
		})
		if err != nil {
			return nil, fmt.Errorf("cannot give it its volumes back: %w", err)
		}
	}
	boxd := &creator{APIClient: e.Engine, inherit: u.Inherit, isCutOff: u.IsCutOff}
	if u.Force {
		return e.create(ctx, s.Name, api.RecreateForce, boxd)
	}
	return e.create(ctx, s.Name, api.RecreateDiverged, boxd)
}

func (e *Engine) create(ctx context.Context, service, recreate string, boxd *creator) (ids []string, err error) {
	one, err := e.only(ctx, service)
	if err != nil {
		return nil, err
	}
	boxd.service = one.Services[service]
	library, err := e.composeOn(boxd)
	if err != nil {
		return nil, err
	}
	e.preStart[service] = true
	err = library.Create(ctx, one, api.CreateOptions{Services: []string{service}, Recreate: recreate, RecreateDependencies: api.RecreateNever, Inherit: true, IgnoreOrphans: true})
	return boxd.created, err
}

func (e *Engine) Start(ctx context.Context, c *state.Container) error {
	one, err := e.only(ctx, c.Service)
	if err != nil {
		return err
	}
	config := one.Services[c.Service]
	switch isDue, wasCreated := e.preStart[c.Service]; {
	case len(config.PreStart) == 0, isDue:
	case wasCreated: // they have run for another replica
		config.PreStart = nil
	default: // only a create makes the hooks' containers
		if _, err := e.create(ctx, c.Service, api.RecreateNever, &creator{APIClient: e.Engine}); err != nil {
			return err
		}
	}
	hasPostStart := len(config.PostStart) > 0
	config.PostStart = nil
	one.Services[c.Service] = config
	library, err := e.composeOn(starter{e.Engine, c})
	if err != nil {
		return err
	}
	e.preStart[c.Service] = false
	err = library.Start(ctx, e.Local.Group, api.StartOptions{Project: one, Services: []string{c.Service}})
	if err != nil || !hasPostStart {
		return err
	}
	return e.PostStart(ctx, c)
}

// CreateOneOff creates a one-off container, and does not start it, so that its output and its exit code
// cannot be missed. The caller has project.TurnLock.
func (e *Engine) CreateOneOff(ctx context.Context, options api.RunOptions, adapt func(spec.Service, *types.ServiceConfig) error) error {
	r, err := observe.Assigned(e.Local, spec.Repair)
	if err != nil {
		return err
	}
	facts, err := e.Observe(ctx, r)
	if err != nil {
		return err
	}
	s, err := decide.OneOff(facts, options.Service)
	if err != nil {
		return err
	}
	one, err := e.only(ctx, s.Name)
	if err != nil {
		return err
	}
	one = one.WithoutUnnecessaryResources()
	config := one.Services[s.Name]
	config.PostStart = nil
	config.Logging = &types.LoggingConfig{Driver: "none"}        // its output may be the dump of a database
	delete(config.Labels, project.SecretsLabel)                  // a new value must not run it again
	config.Labels = config.Labels.Add("traefik.enable", "false") // or it would get the service's requests
	if err := adapt(s, &config); err != nil {
		return err
	}
	one.Services[s.Name] = config
	for key, n := range one.Networks { // or Compose might replace a network
		one.Networks[key] = types.NetworkConfig{Name: n.Name, External: true}
	}
	library, err := e.composeOn(&creator{APIClient: e.Engine})
	if err != nil {
		return err
	}
	options.IgnoreOrphans, options.Detach, options.NoDeps = true, true, true
	_, err = library.RunOneOffContainer(ctx, one, options)
	return err
}
