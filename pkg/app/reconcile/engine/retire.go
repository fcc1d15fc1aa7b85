package engine

import (
	"context"
	"fmt"
	"net/http"

	"github.com/docker/compose/v5/pkg/api"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file keeps the containers that a transaction has replaced, until it ends.

func (e *Engine) Retire(ctx context.Context, c *state.Container) error {
	_, err := e.Call(ctx, http.MethodPost, "/containers/"+c.ID+"/retire")
	return err
}

func (e *Engine) Retired(ctx context.Context) (all state.Containers, err error) {
	filters := client.Filters{}.Add("retired", "true").Add("label", project.GroupLabel+"="+e.Local.Group)
	list, err := e.Engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
	if err != nil {
		return nil, fmt.Errorf("cannot list the containers of the old version: %w", err)
	}
	for _, c := range list.Items {
		all = append(all, &state.Container{ID: c.ID, Service: c.Labels[api.ServiceLabel], Number: c.Labels[api.ContainerNumberLabel]})
	}
	return all, nil
}

func (e *Engine) Unretire(ctx context.Context, c *state.Container) error {
	if err := inventory.ForgetStrays(e.Local, c); err != nil {
		return err
	}
	_, err := e.Call(ctx, http.MethodPost, "/containers/"+c.ID+"/unretire")
	return err
}

func (e *Engine) RemoveRetired(ctx context.Context, c *state.Container) error {
	_, err := e.Engine.ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{})
	return unlessGone(err)
}
