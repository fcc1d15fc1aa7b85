package discovery

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/local"
)

func TestTheStatusLooksAgainWhenATrialHasEnded(t *testing.T) {
	d := &daemon{}
	d.Root = local.Root(t.TempDir()) // on which no group is on trial
	synctest.Test(t, func(t *testing.T) {
		d.board = newBoard(nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		d.awaitChange(ctx, []string{"shop"})
		require.NoError(t, ctx.Err())
		d.awaitChange(ctx, nil)
		require.Error(t, ctx.Err(), "an idle node does not poll")
	})
}
