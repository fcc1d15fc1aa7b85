package transfer

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASnapshotBelongsToOneServiceOfOneApplication(t *testing.T) {
	all := []Snapshot{savedBy("ours", "a", "db", 0)}
	for _, other := range []Owner{{"ours", "blog", "db"}, {"ours", "shop", "web"}} {
		require.Empty(t, other.Complete(all), other)
		require.Empty(t, other.Made(all), other)
	}
}

func TestASnapshotThatLacksFilesIsNotComplete(t *testing.T) {
	require.Empty(t, Owner{"ours", "shop", "db"}.Complete([]Snapshot{savedBy("ours", "a", "db", 0, StateTag+Incomplete)}))
}

func TestTheBaselineIsTheLastFullSnapshotOfTheClusterIfThereIsOne(t *testing.T) {
	all := []Snapshot{savedBy("ours", "a", "db", 0), savedBy("other", "b", "db", 1), savedBy("ours", "c", "db", 2, StateTag+Shrunk)}
	require.Equal(t, "a", Owner{"ours", "shop", "db"}.Baseline(all).ID)
	require.Equal(t, "b", Owner{"new", "shop", "db"}.Baseline(all).ID)
}

func TestOneCopyStandsForASnapshot(t *testing.T) {
	copyWith := func(id, tags string) Snapshot { return Snapshot{ID: id, Original: "a", Tags: strings.Fields(tags)} }
	all := []Snapshot{{ID: "a"}, copyWith("sealed", "db by=x record=n"), copyWith("tried", "db by=x record=n trial=verified"), copyWith("late", "db by=x trial=verified")}
	require.Equal(t, []string{"tried"}, idsIn(WithoutOriginals(slices.Clone(all))))
	require.Equal(t, []string{"failed"}, idsIn(WithoutOriginals(append(all, copyWith("failed", "db trial=failed")))))
	own, forged := Snapshot{ID: "a", Tree: "own"}, Snapshot{ID: "forged", Original: "a", Tree: "other"}
	for _, listing := range [][]Snapshot{{{ID: "a"}}, {forged, own}, {own, forged}} {
		require.Equal(t, []string{"a"}, idsIn(WithoutOriginals(listing)))
	}
	require.Equal(t, []string{"failed"}, idsIn(WithoutOriginals([]Snapshot{forged, copyWith("failed", "db trial=failed")})), "the original is gone")
}
