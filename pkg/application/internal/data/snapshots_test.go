package data

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

func TestWhichSnapshotARestoreTakes(t *testing.T) {
	all := []transfer.Snapshot{
		{ID: "a1", Group: "shop", Tags: []string{"db", "cluster=live"}},
		{ID: "a2", Group: "shop", Tags: []string{"db", "cluster=live"}},
		{ID: "a3", Group: "shop", Tags: []string{"db", "cluster=live", incompleteTag}},
		{ID: "b1", Group: "shop", Tags: []string{"db", "cluster=rehearsal"}},
		{ID: "d1", Group: "shop", Tags: []string{"renamed", "cluster=live"}},
		{ID: "d2", Group: "blog", Tags: []string{"db", "cluster=live"}},
		{ID: "b2", Group: "shop", Tags: []string{"db", "cluster=live"}},
	}
	for _, c := range []struct {
		count                      int
		id, cluster, want, failure string
	}{
		{count: 6, cluster: "live", want: "a2"},
		{count: 6, id: "d1", cluster: "live", want: "d1"},
		{count: 3, cluster: "new", want: "a2"},
		{count: 4, cluster: "new", failure: "several other clusters"},
		{count: 4, id: "a3", cluster: "new", want: "a3"},
		{count: 4, id: "b", cluster: "live", want: "b1"},
		{count: 4, id: "a", cluster: "live", failure: "several snapshots"},
		{count: 7, id: "b", cluster: "live", failure: "several snapshots"},
		{count: 4, id: "c", cluster: "live", failure: "has no snapshot c"},
		{count: 0, cluster: "live", failure: "has no snapshot"},
	} {
		got, err := owner{clusterTag + c.cluster, "shop", "db"}.choose(all[:c.count], c.id)
		if c.failure != "" {
			require.ErrorContains(t, err, c.failure, c)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, c.want, got.ID, c)
	}
}

func TestOnlyAnOperatorsSnapshotsAllStayForAWeek(t *testing.T) {
	keep := map[string]int{"daily": 7}
	require.Equal(t, []string{"--keep-daily=7"}, series{kind: scheduledTag}.retention(keep))
	require.Equal(t, []string{"--keep-daily=7", "--keep-within=7d"}, series{kind: manualTag}.retention(keep))
}
