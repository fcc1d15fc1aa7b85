package runner

import (
	"context"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// Only Compose can turn a service into a container, and it does that only as a part of `up` or `run`.
// This file has clients of the engine that leave out their other parts.

// composeOn returns a Compose that uses another client.
func (n Node) composeOn(engine client.APIClient) (api.Compose, error) {
	n.Docker = withClient{n.Docker, engine}
	return n.newCompose()
}

type withClient struct {
	command.Cli
	engine client.APIClient
}

func (c withClient) Client() client.APIClient { return c.engine }

// A creator creates containers. It starts, stops and renames none, and does not remove the kept ones.
type creator struct {
	client.APIClient
	kept []string // IDs
}

func (creator) ContainerStart(context.Context, string, client.ContainerStartOptions) (client.ContainerStartResult, error) {
	return client.ContainerStartResult{}, nil
}

func (creator) ContainerStop(context.Context, string, client.ContainerStopOptions) (client.ContainerStopResult, error) {
	return client.ContainerStopResult{}, nil
}

func (creator) ContainerRename(context.Context, string, client.ContainerRenameOptions) (client.ContainerRenameResult, error) {
	return client.ContainerRenameResult{}, nil
}

func (c creator) ContainerRemove(ctx context.Context, id string, options client.ContainerRemoveOptions) (client.ContainerRemoveResult, error) {
	if slices.Contains(c.kept, id) {
		return client.ContainerRemoveResult{}, nil
	}
	return c.APIClient.ContainerRemove(ctx, id, options)
}

// A starter makes Compose start one container of a service, with its hooks and secrets. Compose sees
// only that one, and those of the same config that run, after which it does not repeat pre_start.
type starter struct {
	client.APIClient
	next container.Summary
}

func (s starter) ContainerList(ctx context.Context, options client.ContainerListOptions) (client.ContainerListResult, error) {
	list, err := s.APIClient.ContainerList(ctx, options)
	list.Items = slices.DeleteFunc(list.Items, func(c container.Summary) bool {
		hash := c.Labels[api.ConfigHashLabel] // which the container of a hook lacks
		isReplica := hash != "" && c.Labels[api.ServiceLabel] == s.next.Labels[api.ServiceLabel]
		isDone := isRunning(c) && hash == s.next.Labels[api.ConfigHashLabel]
		return isReplica && !isDone && c.ID != s.next.ID
	})
	return list, err
}
