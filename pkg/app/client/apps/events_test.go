package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	clusterevents "github.com/corebox-os/corebox/pkg/cluster/events"
)

func TestABackupByHandIsOKOnlyIfItHasSucceeded(t *testing.T) {
	c := newShop(t)
	_, before, err := clusterevents.List(t.Context(), c.store)
	require.NoError(t, err)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.locked(func() { c.backupsFail = true })
	client := c.newClient()
	change, err := client.Propose(t.Context(), plan.Intent{Verb: plan.BackUp, Application: "shop", Yes: true})
	require.NoError(t, err)
	require.Error(t, client.Run(t.Context(), change))

	all, _, err := clusterevents.List(t.Context(), c.store, clusterevents.After(before))
	require.NoError(t, err)
	var lines []string
	for _, e := range all {
		lines = append(lines, e.Target+" "+string(e.Result)+": "+e.Detail)
	}
	require.Equal(t, []string{"group/shop started: backup of db", "group/shop ok: backup of db", "group/shop started: backup of db"}, lines)
}
