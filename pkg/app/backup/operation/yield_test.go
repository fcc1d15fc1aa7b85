package operation_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
)

func TestAWayBackGivesWayToARestore(t *testing.T) {
	t.Parallel()
	r, _, _ := backuptest.NewRepository(t)
	require.NoError(t, r.Op.UntilRestore(t.Context(), func(ctx context.Context) error { return ctx.Err() }))
	err := r.Op.UntilRestore(t.Context(), func(ctx context.Context) error {
		unlock, err := r.Op.Host().Lock(ctx, operation.TakeoverLock)
		require.NoError(t, err)
		defer unlock()
		<-ctx.Done()
		return ctx.Err()
	})
	require.True(t, operation.HasGivenWay(err), err)
}
