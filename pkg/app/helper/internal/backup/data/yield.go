package data

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has backups give way. Any backup does for a restore, and a scheduled backup for whatever a person waits for.

const (
	// restoreLock is locked while a restore waits for project.DataLock.
	restoreLock = "restore.lock"
	// waitLock is locked while anything but a scheduled backup waits for project.DataLock.
	waitLock = "wait.lock"
	// repeatDelay leaves the group to a command that has several steps, before a backup is repeated.
	repeatDelay = 15 * time.Second
)

// gaveWay ends a backup that has not failed. It names what the backup was stopped for.
type gaveWay string

func (g gaveWay) Error() string { return "it was stopped for " + string(g) }

func hasGivenWay(err error) bool { return errors.As(err, new(gaveWay)) }

// LockData takes project.DataLock, for which a scheduled backup gives way.
func (n Node) LockData(ctx context.Context, l project.Local) (unlock func(), err error) {
	endWait, err := n.host(l).Lock(ctx, waitLock)
	if err != nil {
		return nil, err
	}
	defer endWait()
	return n.host(l).Lock(ctx, project.DataLock)
}

// backUpOrYield is backUp until the backups are in the way. The unfinished ones then end with gaveWay.
func (o *operation) backUpOrYield(ctx context.Context, all []*backup, request transfer.Backup) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	isScheduled := request.By == transfer.BySchedule
	for _, b := range all {
		if isScheduled {
			b.task.giveWay = cancel
		}
	}
	watcher.Go(func() {
		for host := o.host(o.local); ctx.Err() == nil; host.Sleep(ctx, time.Second) {
			if waiter := o.waiter(ctx, isScheduled); waiter != "" {
				cancel(waiter)
			}
		}
	})
	o.backUp(ctx, all, request)
	for _, b := range all {
		if cause := context.Cause(ctx); b.failure != nil && hasGivenWay(cause) {
			b.failure = cause
		}
	}
}

// waiter returns what the backups have to give way to, or "". A deploy needs only project.TurnLock, so an upload goes on beside it.
func (o *operation) waiter(ctx context.Context, isScheduled bool) gaveWay {
	host := o.host(o.local)
	switch {
	case staysLocked(ctx, host, restoreLock):
		return "a restore"
	case !isScheduled:
		return ""
	case staysLocked(ctx, host, waitLock):
		return "another command"
	case o.hasTurn.Load() && host.IsOnTrial():
		return "a deploy"
	}
	return ""
}

func staysLocked(ctx context.Context, host *engine.Engine, name string) bool {
	brief, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	unlock, err := host.Lock(brief, name)
	if err == nil {
		unlock()
	}
	return errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
}

// awaitRepeat returns when the operations that a backup has given way to are over. It comes BEFORE the next claim,
// because after a move the run is another node's.
func (t *task) awaitRepeat(ctx context.Context) error {
	host := t.host(t.local)
	host.Sleep(ctx, repeatDelay)
	unlock, err := host.Lock(ctx, project.DataLock)
	if err != nil {
		return err
	}
	unlock()
	return ctx.Err()
}
