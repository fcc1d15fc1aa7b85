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

func TestABequestLastsUntilTheSuccessorHasAGoodSnapshot(t *testing.T) {
	old := Owner{"old", "shop", "db"}
	all := []Snapshot{
		savedBy("old", "a1", "db", -2), savedBy("old", "a2", "db", -1), savedBy("old", "a3", "db", 1),
		savedBy("new", "f", "files", 2), savedBy("new", "b1", "db", 2, TrialTag+Failed), savedBy("new", "b2", "db", 3, TrialTag+Empty),
	}
	require.Equal(t, []string{"a1", "a2"}, idsIn(old.Bequest(all, replacedAtNoon)))
	require.Empty(t, old.Bequest(append(all, savedBy("new", "b3", "db", 4)), replacedAtNoon))
}
