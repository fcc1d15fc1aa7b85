package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

func TestWhichSnapshotARestoreTakes(t *testing.T) {
	all := []transfer.Snapshot{
		{ID: "a1", Tags: []string{"cluster=live"}},
		{ID: "a2", Tags: []string{"cluster=live"}},
		{ID: "a3", Tags: []string{"cluster=live", incompleteTag}},
		{ID: "b1", Tags: []string{"cluster=rehearsal"}},
	}
	for _, c := range []struct {
		count                      int
		id, cluster, want, failure string
	}{
		{count: 4, cluster: "live", want: "a2"},
		{count: 3, cluster: "new", want: "a2"},
		{count: 4, cluster: "new", failure: "several other clusters"},
		{count: 4, id: "a3", cluster: "new", want: "a3"},
		{count: 4, id: "b", cluster: "live", want: "b1"},
		{count: 4, id: "a", cluster: "live", failure: "several snapshots"},
		{count: 4, id: "c", cluster: "live", failure: "has no snapshot c"},
		{count: 0, cluster: "live", failure: "has no snapshot"},
	} {
		got, err := chooseSnapshot(all[:c.count], c.id, clusterTag+c.cluster)
		if c.failure != "" {
			require.ErrorContains(t, err, c.failure, c)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, c.want, got.ID, c)
	}
}
