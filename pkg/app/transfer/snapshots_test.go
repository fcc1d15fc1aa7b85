package transfer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhichSnapshotARestoreTakes(t *testing.T) {
	all := []Snapshot{
		{ID: "a1", Group: "shop", Tags: []string{"db", "cluster=live"}},
		{ID: "a2", Group: "shop", Tags: []string{"db", "cluster=live"}},
		{ID: "a3", Group: "shop", Tags: []string{"db", "cluster=live", "state=incomplete"}},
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
		{count: 4, cluster: "new", failure: "may not be the one"},
		{count: 4, id: "a3", cluster: "new", want: "a3"},
		{count: 4, id: "b", cluster: "live", want: "b1"},
		{count: 4, id: "a", cluster: "live", failure: "several snapshots"},
		{count: 7, id: "b", cluster: "live", failure: "several snapshots"},
		{count: 4, id: "c", cluster: "live", failure: "has no snapshot c"},
		{count: 0, cluster: "live", failure: "has no snapshot"},
	} {
		got, err := Owner{c.cluster, "shop", "db"}.Choose(all[:c.count], c.id)
		if c.failure != "" {
			require.ErrorContains(t, err, c.failure, c)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, c.want, got.ID, c)
	}
}

func TestEmptyDataInANewClusterIsNotRestoredUnasked(t *testing.T) {
	all := []Snapshot{
		{ID: "a", Group: "shop", Tags: []string{"db", "cluster=lost"}},
		{ID: "b", Group: "shop", Tags: []string{"db", "cluster=new", "state=shrunk"}},
	}
	owner := Owner{"new", "shop", "db"}
	_, err := owner.Choose(all, "")
	require.ErrorContains(t, err, "may not be the one")
	_, err = owner.Choose(all, "b")
	require.NoError(t, err)
	_, err = owner.Choose(all[1:], "")
	require.NoError(t, err)
}

func TestWhichSnapshotsGoTogether(t *testing.T) {
	all := []Snapshot{{ID: "a", Time: time.Unix(10, 0), Tags: []string{"web", "run=1"}}, {ID: "b", Time: time.Unix(90, 0), Tags: []string{"web", "run=2"}}}
	for run, want := range map[string]string{"run=2": "b", "run=3": "a"} {
		got, err := Owner{Service: "web"}.Companion(all, Snapshot{Time: time.Unix(20, 0), Tags: []string{"db", run}})
		require.NoError(t, err)
		require.Equal(t, want, got.ID)
	}
	require.False(t, AtOnePoint(all))
}

func TestATaggedCopyStandsForItsOriginal(t *testing.T) {
	got, err := Owner{}.Choose(WithoutOriginals([]Snapshot{{ID: "a"}, {ID: "b", Original: "a"}}), "a")
	require.NoError(t, err)
	require.Equal(t, "b", got.ID)
}
