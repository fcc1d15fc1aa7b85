package apps

import "context"

// GiveUp keeps a recovery from waiting for the group that an intent removes, and reports whether one has waited for it.
// The cluster need not have that group.
func (c *Client) GiveUp(ctx context.Context, i Intent) (wasPending bool, err error) {
	j, _ := c.RecoveryJournal(ctx) // a role that cannot read it cannot change it either
	wasPending = j.IsPending(i.Application)
	if !wasPending || i.DryRun {
		return wasPending, nil
	}
	j.EndPending(i.Application)
	if err := c.runner().WriteJournal(ctx, &j); err != nil {
		return true, err
	}
	return true, c.runner().Forgive(ctx, i.Application)
}
