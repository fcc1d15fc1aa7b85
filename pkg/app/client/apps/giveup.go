package apps

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

// GiveUp keeps a recovery from waiting for the group that an intent removes, and reports whether one has waited for it.
// The cluster need not have that group.
func (c *Client) GiveUp(ctx context.Context, i plan.Intent) (wasPending bool, err error) {
	j, _ := c.RecoveryJournal(ctx) // a role that cannot read it cannot change it either
	wasPending = j.IsPending(i.Application)
	if !wasPending || i.DryRun {
		return wasPending, nil
	}
	if err := c.runner().Forgive(ctx, i.Application); err != nil { // first, because a repeated command goes by the journal
		return true, err
	}
	j.EndPending(i.Application)
	return true, c.runner().WriteJournal(ctx, &j)
}
