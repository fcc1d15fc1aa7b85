package engine

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/docker/compose/v5/pkg/compose"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Only Compose can turn a service into a container, and it does that only as a part of `up` or `run`.
// This file has clients of the engine that leave out their other parts.

// composeOn returns a Compose that uses a client.
func (e *Engine) composeOn(boxd client.APIClient) (api.Compose, error) {
	// The only question is whether to delete a volume whose definition has changed. The plan has refused other options.
	refuse := func(string, bool) (bool, error) { return false, nil }
	return compose.NewComposeService(withClient{e.docker, boxd}, compose.WithPrompt(refuse), compose.WithOutputStream(e.docker.Err()))
}

type withClient struct {
	command.Cli
	engine client.APIClient
}

func (c withClient) Client() client.APIClient { return c.engine }

// A creator creates containers. It starts, stops and renames none, and removes only the containers of hooks.
type creator struct {
	client.APIClient
	inherit state.Volumes
	service types.ServiceConfig // zero for a one-off container
	// isCutOff is that field of decide.Update.
	isCutOff bool
	mu       sync.Mutex
	created  []string // the IDs of the containers that are no hooks
}

func (c *creator) ContainerCreate(ctx context.Context, options client.ContainerCreateOptions) (client.ContainerCreateResult, error) {
	if options.Config.Labels[api.ConfigHashLabel] == "" {
		return c.APIClient.ContainerCreate(ctx, options)
	}
	// Compose hands these on too, but not if the old container has just been removed.
	for _, m := range c.inherit[options.Config.Labels[api.ContainerNumberLabel]] {
		addMount(options.HostConfig, m)
	}
	if c.isCutOff { // and outdated, so that any later update replaces it
		options.Config.Labels = maps.Clone(options.Config.Labels)
		options.Config.Labels[egress.Label], options.Config.Labels[api.ConfigHashLabel] = egress.Confined, state.PlaceholderHash
	}
	options.HostConfig.Annotations = c.annotate(options.HostConfig.Annotations)
	result, err := c.APIClient.ContainerCreate(ctx, options)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.created = append(c.created, result.ID)
	}
	return result, err
}

// annotate adds what boxd has to know of the service, whoever starts or stops its container.
func (c *creator) annotate(own map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, own)
	var hooks []container.ExecCreateRequest
	for _, h := range c.service.PreStop {
		hooks = append(hooks, container.ExecCreateRequest{Cmd: h.Command, User: h.User, Privileged: h.Privileged, WorkingDir: h.WorkingDir, Env: compose.ToMobyEnv(h.Environment)})
	}
	if len(hooks) > 0 {
		all[project.PreStopAnnotation] = string(spec.Encode(hooks))
	}
	if d := c.service.Deploy; d != nil && d.UpdateConfig != nil && d.UpdateConfig.Order == project.StartFirst {
		all[project.StartFirstAnnotation] = "true"
	}
	return all
}

func (*creator) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (*creator) ContainerStop(context.Context, string, client.ContainerStopOptions) (client.ContainerStopResult, error) {
	return client.ContainerStopResult{}, nil
}

// ExecCreate makes Compose skip the pre_stop hooks, as for a stopped container. boxd runs them at the real stop.
func (*creator) ExecCreate(context.Context, string, client.ExecCreateOptions) (client.ExecCreateResult, error) {
	return client.ExecCreateResult{}, errdefs.ErrConflict
}

func (*creator) ContainerRename(context.Context, string, client.ContainerRenameOptions) (client.ContainerRenameResult, error) {
	return client.ContainerRenameResult{}, nil
}

func (c *creator) ContainerRemove(ctx context.Context, id string, options client.ContainerRemoveOptions) (client.ContainerRemoveResult, error) {
	found, err := c.ContainerInspect(ctx, id, client.ContainerInspectOptions{})
	if err != nil || found.Container.Config.Labels[api.ConfigHashLabel] != "" {
		return client.ContainerRemoveResult{}, unlessGone(err)
	}
	return c.APIClient.ContainerRemove(ctx, id, options)
}

// A starter makes Compose start one container of a service, with its hooks and secrets. Compose sees
// only that container, and the running containers with the same config, after which it does not repeat pre_start.
type starter struct {
	client.APIClient
	next *state.Container
}

func (s starter) ContainerList(ctx context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	list, err := s.APIClient.ContainerList(ctx, options)
	list.Items = slices.DeleteFunc(list.Items, func(c container.Summary) bool {
		hash := c.Labels[api.ConfigHashLabel] // which the container of a hook lacks
		isReplica := hash != "" && c.Labels[api.ServiceLabel] == s.next.Service
		isDone := c.State == container.StateRunning && hash == s.next.ConfigHash
		return isReplica && !isDone && c.ID != s.next.ID
	})
	return list, err
}

// A hookRunner makes a restart by Compose run the post_start hooks of one container, and do nothing else.
type hookRunner struct {
	client.APIClient
	id string
}

func (h hookRunner) ContainerList(ctx context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	list, err := h.APIClient.ContainerList(ctx, options)
	list.Items = slices.DeleteFunc(list.Items, func(c container.Summary) bool { return c.ID != h.id })
	return list, err
}

func (hookRunner) ContainerRestart(context.Context, string, client.ContainerRestartOptions) (client.ContainerRestartResult, error) {
	return client.ContainerRestartResult{}, nil
}
