package operation

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has backups give way. Any backup does for a restore, and a scheduled backup for whatever a person waits for.

const (
	// RestoreLock is locked while a restore waits for project.DataLock.
	RestoreLock = "restore.lock"
	// TakeoverLock is locked during all of a restore. The way back of a failed upgrade waits meanwhile.
	TakeoverLock = "takeover.lock"
	// waitLock is locked while anything but a scheduled backup waits for project.DataLock.
	waitLock = "wait.lock"
)

// GaveWay ends a backup that has not failed. It names what the backup was stopped for.
type GaveWay string

func (g GaveWay) Error() string { return "it was stopped for " + string(g) }

func HasGivenWay(err error) bool { return errors.As(err, new(GaveWay)) }

// LockData takes project.DataLock, for which a scheduled backup gives way.
func (n Node) LockData(ctx context.Context, l projectdir.Local) (unlock func(), err error) {
	endWait, err := n.Host(l).Lock(ctx, waitLock)
	if err != nil {
		return nil, err
	}
	defer endWait()
	return n.Host(l).Lock(ctx, project.DataLock)
}

// Waiter returns what the backups have to give way to, or "". A deploy needs only project.TurnLock, so an upload goes on beside it.
func (o *Operation) Waiter(ctx context.Context, isScheduled bool) GaveWay {
	host := o.Host()
	switch {
	case staysLocked(ctx, host, RestoreLock):
		return "a restore"
	case !isScheduled:
		return ""
	case staysLocked(ctx, host, waitLock):
		return "another command"
	case entrance.IsClosed(o.Local): // a live backup would save what may yet be undone
		return "an upgrade"
	case o.hasTurn.Load() && host.IsOnTrial():
		return "a deploy"
	}
	return ""
}

// UntilRestore does some work of a way back, and ends it with GaveWay when a restore begins, or has begun.
func (o *Operation) UntilRestore(ctx context.Context, work func(context.Context) error) error {
	const restore = GaveWay("a restore")
	host := o.Host()
	if staysLocked(ctx, host, TakeoverLock) {
		return restore
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel(nil)
	watcher.Go(func() {
		for ; ctx.Err() == nil; host.Sleep(ctx, time.Second) {
			if staysLocked(ctx, host, TakeoverLock) {
				cancel(restore)
			}
		}
	})
	return OrCause(ctx, work(ctx))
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
