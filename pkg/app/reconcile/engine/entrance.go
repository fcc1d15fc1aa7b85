package engine

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// DrainEntrance waits for the jobs that run, and then refuses new clients. The clients that are connected stay, so that a
// service that stops can finish their requests. It leaves an entrance as it is unless that is open. The caller has project.TurnLock.
func (e *Engine) DrainEntrance(ctx context.Context) error {
	if entrance.IsClosed(e.Local) {
		return nil
	}
	if err := entrance.ForgetWait(e.Local); err != nil {
		return err
	}
	if err := e.awaitOneOffs(ctx); err != nil {
		return err
	}
	if e.hasSites() {
		if err := (drainer.Client{Root: e.Local.Root}).Divert(ctx, e.Local.Group); err != nil { // then some requests fail that could have waited
			e.Warnf("cannot tell the proxy to hold requests: %v", err)
		}
	}
	return e.setEntrance(ctx, entrance.Draining)
}

// CloseEntrance returns when no client can send a request or get a response. That lasts until OpenEntrance, also in
// containers that start later and after a power cut. It begins with DrainEntrance.
func (e *Engine) CloseEntrance(ctx context.Context) error {
	if err := e.DrainEntrance(ctx); err != nil {
		return err
	}
	return e.setEntrance(ctx, entrance.Closed)
}

// OpenEntrance lets clients in. They may be in even after an error.
func (e *Engine) OpenEntrance(ctx context.Context) error {
	if !entrance.IsClosed(e.Local) {
		return nil
	}
	if err := entrance.Write(e.Local, entrance.Open); err != nil {
		return fmt.Errorf("cannot open the application for clients: %w", err)
	}
	if err := e.applyEntrance(ctx); err != nil { // boxd also follows the file by itself
		e.Warnf("the application may open late: %v", err)
	}
	return nil
}

func (e *Engine) SetHalted(isHalted bool) error { return entrance.SetHalted(e.Local, isHalted) }

func (e *Engine) SetWait(w entrance.Wait) error { return entrance.SetWait(e.Local, w) }

func (e *Engine) IsAskedToOpen() bool { return entrance.IsAskedToOpen(e.Local) }

// setEntrance writes nothing that is already stored, because the way back has to work on a full disk.
func (e *Engine) setEntrance(ctx context.Context, s entrance.State) (err error) {
	if entrance.Read(e.Local) != s {
		err = entrance.Write(e.Local, s)
	}
	if err == nil {
		err = e.applyEntrance(ctx)
	}
	if err != nil {
		return fmt.Errorf("cannot close the application for clients: %w", err)
	}
	return nil
}

func (e *Engine) applyEntrance(ctx context.Context) error {
	_, err := e.CallEntrance(ctx, http.MethodPost)
	return err
}

func (e *Engine) hasSites() bool {
	a, _ := e.Local.Assignment() // the caller has planned from it
	return slices.ContainsFunc(e.Local.Definitions(a), func(s project.Service) bool { return len(s.Routes) > 0 })
}

// awaitOneOffs waits for jobs and for `appctl run`. Their containers are created under project.TurnLock, and started after it.
func (e *Engine) awaitOneOffs(ctx context.Context) error {
	const startsWithin = 10 * time.Second
	filters := client.Filters{}.Add("label", project.GroupLabel+"="+e.Local.Group, condition.OneOffLabel+"=True")
	var awaited string
	err := Await(ctx, func() (bool, error) {
		list, err := e.Engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: filters})
		for _, c := range list.Items {
			isAboutToStart := c.State == container.StateCreated && time.Since(time.Unix(c.Created, 0)).Abs() < startsWithin
			if isAboutToStart || c.State == container.StateRunning || c.State == container.StatePaused {
				awaited = c.Labels[condition.ServiceLabel]
				return false, nil
			}
		}
		return err == nil, err
	})
	if err != nil && awaited != "" && ctx.Err() != nil {
		return fmt.Errorf("a job or an 'appctl run' of service %s is still running; deploy again when it has ended", awaited)
	}
	if err != nil {
		return fmt.Errorf("cannot look for jobs that are running: %w", err)
	}
	return nil
}
