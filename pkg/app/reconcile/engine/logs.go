package engine

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/servicelog"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// logPatience is the longest that a removal waits for a container's log.
	logPatience = 5 * time.Second
	// formerServices is how many services without data keep their logs after they have left a project that the node still has.
	formerServices = 16
)

// KeepLog redacts what it stores, because the node forgets the variables of earlier revisions.
func (e *Engine) KeepLog(ctx context.Context, c *state.Container, isReverted bool) error {
	ctx, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	found, err := e.Engine.ContainerInspect(ctx, c.ID, client.ContainerInspectOptions{})
	if err != nil {
		return unlessGone(err)
	}
	created, err := time.Parse(time.RFC3339Nano, found.Container.Created)
	if err != nil {
		return err
	}
	open := func(tail string) (io.ReadCloser, error) {
		return servicelog.Open(ctx, e.Engine, found.Container, client.ContainerLogsOptions{Tail: tail})
	}
	lines, unread := servicelog.Excerpt(open, e.redactors())
	if errdefs.IsNotImplemented(unread) { // its log driver is none
		return nil
	}
	unstored := servicelog.Store(e.Local, c.Service, servicelog.Removed{ID: c.ID, Number: c.Number, Created: created, IsReverted: isReverted, Lines: lines})
	return errors.Join(unread, unstored)
}

// SweepLogs deletes the stored logs that the node no longer needs, now that it runs an assignment. The logs of a
// service that has left stay as long as its data, whose password they may have.
func (e *Engine) SweepLogs(a project.Assignment) error {
	stored := servicelog.Services(e.Local)
	if len(stored) == 0 || a.Partial {
		return nil
	}
	record, err := e.Load()
	if err != nil {
		return err
	}
	former := state.Without(stored, func(name string) bool {
		isAssigned := slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == name })
		return isAssigned || len(record.Data[name].Places) > 0
	})
	doomed := former
	if a.Document != "" {
		doomed = former[min(formerServices, len(former)):]
	}
	for _, s := range e.Local.Definitions(a) {
		if s.LogDriver() == "none" {
			doomed = append(doomed, s.Name)
		}
	}
	for _, name := range doomed {
		err = errors.Join(err, servicelog.Delete(e.Local, name))
	}
	return err
}
