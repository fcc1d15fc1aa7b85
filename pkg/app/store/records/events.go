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
