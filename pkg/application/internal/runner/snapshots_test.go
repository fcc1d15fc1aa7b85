package runner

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
