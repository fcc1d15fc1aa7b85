package backupset

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestAServerThatHasJustBootedKeepsItsLastSnapshot(t *testing.T) {
	now, owner := time.Now(), transfer.Owner{Cluster: "old", Group: "shop", Service: "db"}
	var all []transfer.Snapshot
	for _, age := range []time.Duration{50 * time.Hour, 26 * time.Hour, time.Second} {
		all = append(all, transfer.Snapshot{ID: age.String(), Group: "shop", Time: now.Add(-age), Tags: []string{"db", "cluster=old"}})
	}
	require.Equal(t, all[1:2], Bequest(owner, all, time.Time{}, now, time.Minute))
	require.Empty(t, Bequest(owner, all, time.Time{}, now, time.Hour))
	require.Equal(t, all[:2], Bequest(owner, all, now.Add(-time.Hour), now, 1000*time.Hour))
}
