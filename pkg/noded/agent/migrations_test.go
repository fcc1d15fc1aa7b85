package agent

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func TestAMigrationThatOutlastsItsTurnIsReportedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var looks atomic.Int32
		var reported registry.Observations
		end := time.Now().Add(time.Hour)
		find := func(context.Context) string {
			looks.Add(1)
			return map[bool]string{true: "shop/db"}[time.Now().Before(end)]
		}
		m := newMigrationReports(find, func(change func(*registry.Observations)) { change(&reported) })
		go m.run(t.Context())
		machine := m.around(func(context.Context, follower.Request) (follower.Reply, error) { return follower.Reply{}, nil })

		_, err := machine(t.Context(), follower.Request{Verb: follower.Revert, Resume: true})
		require.NoError(t, err)
		require.Zero(t, looks.Load(), "a good turn costs no process")
		_, err = machine(t.Context(), follower.Request{Verb: follower.Revert, Resume: true, Reason: "it is not healthy in time"})
		require.NoError(t, err)
		require.Equal(t, "shop/db", reported.Migration)

		synctest.Sleep(time.Hour + migrationInterval)
		require.Empty(t, reported.Migration)
		before := looks.Load()
		synctest.Sleep(time.Hour)
		require.Equal(t, before, looks.Load())
	})
}
