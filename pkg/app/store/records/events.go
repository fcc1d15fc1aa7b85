package records

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// WithRevision describes the write that adds a revision to a group. The revision's note is left out: not every role may read it.
func WithRevision(ctx context.Context, r rollout.Revision) context.Context {
	detail := fmt.Sprintf("revision %d", r.Number)
	if r.Digest == "" {
		detail += " deletes it"
	}
	return events.With(ctx, events.Event{Result: events.Started, Detail: detail})
}

// WithOptions describes the write that changes only the options of a group's latest revision.
func WithOptions(ctx context.Context, r rollout.Revision) context.Context {
	return events.With(ctx, events.Event{Detail: fmt.Sprintf("options of revision %d: %v", r.Number, r.Strategy)})
}

// WithOutcome describes the write of a rollout, if that has ended or failed with it. The failure's reason is left out, because
// it may quote a service's output.
func WithOutcome(ctx context.Context, group string, before, now rollout.Rollout) context.Context {
	isKnown := before.Phase == now.Phase && before.Target.Is(now.Target)
	if isKnown || now.Phase == rollout.Rolling {
		return ctx
	}
	e := events.Event{Verb: "rollout", Target: "group/" + group, Result: events.OK, Detail: fmt.Sprintf("revision %d, %s", now.Target.Number, now.Phase)}
	if now.Halted() {
		e.Result = events.Failed
	}
	if now.Failure != nil {
		e.Detail += ", failed on " + now.Failure.Node
	}
	return events.With(ctx, e)
}
