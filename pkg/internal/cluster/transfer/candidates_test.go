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
