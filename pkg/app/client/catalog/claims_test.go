package catalog

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
)

func TestARevisionDependsOnItsClaim(t *testing.T) {
	f := newFleet(t, 0)
	c := f.open()
	d := c.Draft("shop", file("/etc/a", "1"))
	err := Writer{Store: f.store}.WithClaim(t.Context(), c, f.store, Project{Draft: d}, nil, transfer.Claim{Verb: "move", Author: "alice"}, func(ctx context.Context, claim *HeldClaim) error {
		other := f.open()
		require.Contains(t, other.DescribeClaim("shop"), "a move by alice has not ended")
		deposed := keys.Coordinator.Fence(ctx, 1)
		require.ErrorIs(t, Writer{Store: f.store}.EndClaim(deposed, other, f.store, "shop"), keyspace.ErrFenced)
		require.NoError(t, Writer{Store: f.store}.EndClaim(ctx, other, f.store, "shop"))
		require.ErrorIs(t, claim.HandOff(ctx, transfer.Handoff{To: "n2"}), errClaimLost)
		_, _, err := Writer{Store: f.store}.Set(ctx, c, d, "alice", claim.Condition())
		return err
	})
	require.ErrorIs(t, err, ErrStale)
	_, stored, err := Writer{Store: f.store}.Set(t.Context(), c, d, "alice")
	require.NoError(t, err)
	require.True(t, stored)
}
