package execute

import (
	"context"
	"errors"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// An Indexer rebuilds the indexes of a database that another collation library has sorted. What it has not achieved
// stays on the node as a problem, also after a crash.
type Indexer interface {
	// Expect records that a container has started on data that needs a check, if it has any. hasChanged says that its image or its data is new.
	Expect(ctx context.Context, c *state.Container, hasChanged bool) error
	// IsDue reports whether a check of a service is recorded.
	IsDue(service string) bool
	// Rebuild may run beside any other call. Its error completes the sentence "service NAME ...".
	// A server that does not start is no error: the verdict has more to say about that.
	Rebuild(ctx context.Context, c *state.Container) error
}

// rebuildIndexes follows the start of a service, and so comes BEFORE the start of its dependents and before the verdict.
// Only a transaction with a new image of the database fails for an index, because only there the earlier image gets its data back.
func (u update) rebuildIndexes(ctx context.Context) error {
	name := u.Service.Name
	if u.Indexer == nil || u.Prepares == state.Initialising || len(u.record.Data[name].Places) == 0 {
		return nil
	}
	mayDiffer := u.isTrial() || u.plan.Purpose == spec.Revert
	if !mayDiffer && !u.Indexer.IsDue(name) {
		return nil
	}
	own, err := u.containers(ctx, nil)
	at := slices.IndexFunc(own, func(c *state.Container) bool { return c.Condition.Runs() })
	if err != nil || at < 0 {
		return cannotStart(err)
	}
	if mayDiffer {
		err = u.Indexer.Expect(ctx, own[at], u.ChangesWriter || u.Service.Consent.Arriving)
	}
	if err == nil && u.Indexer.IsDue(name) {
		err = u.awaitRebuild(ctx, own[at])
	}
	if err != nil && (u.progress == nil || !u.ChangesWriter) {
		u.Host.Warnf("%v", about(name, err))
		return nil
	}
	return err
}

func (u update) awaitRebuild(ctx context.Context, c *state.Container) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	result := make(chan error, 1)
	go func() { result <- u.Indexer.Rebuild(ctx, c) }()
	for len(result) == 0 {
		if !u.wait() {
			cancel(errors.New("the time has run out; if it only needs longer, raise --timeout"))
			break
		}
	}
	return <-result
}
