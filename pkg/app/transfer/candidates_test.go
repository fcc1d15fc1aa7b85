package transfer

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenTheOperatorHasToChoose(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2027, 1, n, 0, 0, 0, 0, time.UTC) }
	restored, installed := Past{Began: day(10)}, Past{Began: day(10), FromNothing: true}
	for name, c := range map[string]struct {
		snapshots string // each is DAY CLUSTER TAG..., and has its day as its ID
		past      Past
		want      string
	}{
		"an ordinary history":              {"11 ours, 12 ours", installed, ""},
		"a new cluster":                    {"8 old, 9 old", Past{}, ""},
		"a new cluster after a rehearsal":  {"8 old, 9 rehearsal", Past{}, "9 8"},
		"another cluster is newer":         {"11 ours, 12 old, 13 old", Past{}, "13 11"},
		"a restored cluster":               {"9 old, 11 ours", restored, ""},
		"a rehearsal's nightly backup":     {"9 old, 11 old, 12 ours", restored, "12 11"},
		"a week after the move":            {"9 old, 11 old, 18 ours", restored, ""},
		"a recovered store":                {"11 former, 12 ours", installed, ""},
		"an earlier rehearsal elsewhere":   {"11 ours, 12 rehearsal, 13 ours", installed, ""},
		"an empty installation":            {"8 old, 9 old, 11 ours", installed, "11 9"},
		"emptied volumes":                  {"9 ours, 11 ours, 12 ours", installed, "12 9"},
		"an installation of a week ago":    {"9 old, 17 ours", installed, ""},
		"an installation after empty ones": {"9 old trial=empty, 11 ours", installed, ""},
		"an installation without a backup": {"9 old, 11 old", installed, ""},
		"a bad revision":                   {"8 ours, 9 ours, 11 ours", Past{Harmed: day(10)}, "11 9"},
		"nothing before a bad revision":    {"11 ours", Past{Harmed: day(10)}, ""},
		"shrunk":                           {"8 ours, 9 ours state=shrunk, 11 ours state=shrunk", Past{}, "11 8"},
		"partial":                          {"8 ours, 9 ours state=partial", Past{}, "9 8"},
		"always partial":                   {"8 ours state=partial, 9 ours state=partial", Past{}, ""},
		"dropped tables":                   {"7 ours tables=12, 8 ours tables=0, 9 ours tables=0", Past{}, "9 7"},
		"deleted files":                    {"8 ours bytes=9000, 9 ours bytes=4096 trial=empty", Past{}, "9 8"},
		"always empty":                     {"8 ours bytes=4096, 9 ours bytes=4096 trial=empty", Past{}, ""},
		"two reasons for one":              {"8 ours tables=3, 9 ours tables=0 state=shrunk", Past{}, "9 8"},
	} {
		var all []Snapshot
		for one := range strings.SplitSeq(c.snapshots, ", ") {
			words := strings.Fields(one)
			number, err := strconv.Atoi(words[0])
			require.NoError(t, err)
			all = append(all, Snapshot{ID: words[0], Time: day(number), Group: "shop", Tags: append([]string{"db", ClusterTag + words[1]}, words[2:]...)})
		}
		var got []string
		for _, candidate := range (Owner{"ours", "shop", "db"}).Candidates(all, c.past) {
			got = append(got, candidate.ID)
		}
		require.Equal(t, c.want, strings.Join(got, " "), name)
	}
}

func TestWhyASnapshotIsACandidate(t *testing.T) {
	const latest = "the latest of this cluster"
	for name, c := range map[string]struct {
		earlier, last string // their tags
		past          Past
		want          [][]string
	}{
		"a restore has gone back":       {"", "", Past{Restored: "ear"}, [][]string{{latest, "a restore has since replaced its data"}, {"the one that was restored then"}}},
		"a restore has taken the last":  {"", "", Past{Restored: "last"}, nil},
		"its dump has failed":           {"", "state=undumped", Past{}, nil},
		"both are like a new instance":  {"trial=empty bytes=9", "trial=empty", Past{}, nil},
		"the earlier is merely smaller": {"tables=3", "tables=4", Past{}, nil},
		"two reasons": {"tables=3", "tables=0 state=shrunk", Past{Restored: "last"}, [][]string{
			{latest, "its data is no more than that of a new instance", "the data had suddenly shrunk"}, {"the last with data", "the last of the full size"},
		}},
	} {
		all := []Snapshot{at("earlier", 1, "ours "+c.earlier), at("last", 2, "ours "+c.last)}
		require.Equal(t, c.want, reasonsOf(all, c.past), name)
	}
	require.Equal(t, [][]string{{"the latest of another cluster"}, {latest}}, reasonsOf([]Snapshot{at("a", 1, "ours"), at("b", 2, "old")}, Past{}))
	require.Empty(t, reasonsOf([]Snapshot{at("a", 1, "old"), at("b", 2, "ours")}, Past{}), "nothing is known of a restore")
	require.Empty(t, reasonsOf([]Snapshot{at("a", 1, "ours tables=3"), at("b", 2, "ours bytes=0")}, Past{}), "the latest is not empty")
	require.Empty(t, reasonsOf([]Snapshot{at("a", 1, "ours"), at("b", 2, "ours")}, Past{Began: time.Unix(0, 0)}), "a cluster is not its own rival")
	restoredFirst := []Snapshot{at("a", 1, "ours"), at("b", 2, "ours"), at("c", 3, "ours")}
	require.Equal(t, "a", Owner{"ours", "shop", "db"}.Candidates(restoredFirst, Past{Restored: "a"})[1].ID)
}

// at returns a snapshot of shop/db. The first of the tags is its cluster.
func at(id string, second int64, tags string) Snapshot {
	return Snapshot{ID: id, Time: time.Unix(second, 0), Group: "shop", Tags: strings.Fields("db " + ClusterTag + tags)}
}

func reasonsOf(all []Snapshot, past Past) (reasons [][]string) {
	for _, c := range (Owner{"ours", "shop", "db"}).Candidates(all, past) {
		reasons = append(reasons, c.Reasons)
	}
	return reasons
}

func TestASnapshotBelongsToOneServiceOfOneApplication(t *testing.T) {
	all := []Snapshot{at("a", 1, "ours")}
	for _, other := range []Owner{{"ours", "blog", "db"}, {"ours", "shop", "web"}} {
		require.Empty(t, other.Complete(all), other)
		require.Empty(t, other.Made(all), other)
	}
}

func TestACompanionIsOfTheSameRevisionIfThereIsOne(t *testing.T) {
	all := []Snapshot{at("far", 1, "ours "+RevisionTag+"1"), at("near", 9, "ours "+RevisionTag+"2")}
	for revision, want := range map[string]string{"1": "far", "2": "near", "3": "near"} {
		got, err := Owner{Service: "db"}.Companion(all, at("other", 10, "ours "+RevisionTag+revision))
		require.NoError(t, err)
		require.Equal(t, want, got.ID, revision)
	}
	_, err := Owner{Service: "web"}.Companion(all, all[0])
	require.ErrorContains(t, err, "no snapshot that goes with")
}
