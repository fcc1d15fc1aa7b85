package transfer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var replacedAtNoon = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

// savedBy returns a snapshot from some hours after replacedAtNoon.
func savedBy(cluster, id, service string, hours int, tags ...string) Snapshot {
	at := replacedAtNoon.Add(time.Duration(hours) * time.Hour)
	return Snapshot{ID: id, Group: "shop", Time: at, Tags: append([]string{service, ClusterTag + cluster}, tags...)}
}

func idsIn(all []Snapshot) (ids []string) {
	for _, s := range all {
		ids = append(ids, s.ID)
	}
	return ids
}

func TestWhatAReplacedClusterSavesIsChosenOnlyByItsID(t *testing.T) {
	listed := []Snapshot{
		savedBy("old", "a1", "db", -5), savedBy("old", "f1", "files", -9),
		savedBy("old", "f2", "files", 1), savedBy("old", "a2", "db", 2),
	}
	db, files := Owner{"new", "shop", "db"}, Owner{"new", "shop", "files"}
	require.Equal(t, "a2", db.Latest(listed).ID, "the premise")

	all := Replaced{"old": replacedAtNoon}.Mark(listed)
	require.False(t, listed[3].IsStray(), "the listing is shared")
	require.Equal(t, all, Replaced{"old": replacedAtNoon}.Mark(all))
	unasked, err := db.Choose(all, "")
	require.NoError(t, err)
	require.Equal(t, "a1", unasked.ID)
	companion, err := files.Companion(all, unasked)
	require.NoError(t, err)
	require.Equal(t, "f1", companion.ID)

	asked, err := db.Choose(all, "a2")
	require.NoError(t, err)
	companion, err = files.Companion(all, asked)
	require.NoError(t, err)
	require.Equal(t, "f2", companion.ID)

	withOwn := append([]Snapshot{savedBy("new", "b1", "db", 1)}, all[3])
	require.Empty(t, db.Candidates(withOwn, Past{}), "a later stray snapshot puts none in doubt")
}

func TestALineHasOnlyAClusterAndItsAncestors(t *testing.T) {
	all := []Snapshot{savedBy("old", "a1", "db", -1), savedBy("other", "x", "db", 0), savedBy("new", "b", "db", 1), savedBy("old", "a2", "db", 2)}
	require.Equal(t, []string{"a1", "b"}, idsIn(Replaced{"old": replacedAtNoon}.Line(all, "new")))
}

func TestABequestLastsUntilTheSuccessorHasAGoodSnapshot(t *testing.T) {
	old := Owner{"old", "shop", "db"}
	all := []Snapshot{
		savedBy("old", "a1", "db", -2), savedBy("old", "a2", "db", -1), savedBy("old", "a3", "db", 1),
		savedBy("new", "f", "files", 2), savedBy("new", "b1", "db", 2, TrialTag+Failed), savedBy("new", "b2", "db", 3, TrialTag+Empty),
	}
	require.Equal(t, []string{"a1", "a2"}, idsIn(old.Bequest(all, replacedAtNoon)))
	require.Empty(t, old.Bequest(append(all, savedBy("new", "b3", "db", 4)), replacedAtNoon))
}
