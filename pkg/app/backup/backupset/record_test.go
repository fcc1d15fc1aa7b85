package backupset

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

// The manual promises these tags, and repositories have them. Never change this test to make it pass.
func TestTheFormatOfARecord(t *testing.T) {
	const tags = "record=node1 has=db:k3xq has=web:k3xq lacks=cache:failed lacks=files:apart parent=11 settled=8 unnumbered=1790000000-1798000000"
	r := Record{
		Node: "node1", Has: map[string]string{"web": "k3xq", "db": "k3xq"}, Lacks: map[string]string{"files": Apart, "cache": Failed},
		Origin: Origin{Parent: 11, Settled: 8}, Unnumbered: []Span{{1790000000, 1798000000}},
	}
	require.Equal(t, tags, strings.Join(r.Tags(), " "))
	require.Equal(t, []string{"backup=12", "run=ab"}, ID{12, "ab"}.Tags())
	require.Equal(t, []string{"keep=daily:7", "keep=weekly:4", "keep=hours:48"}, KeepTags(map[string]int{"weekly": 4, "daily": 7}, 48*time.Hour))

	var listing []transfer.Snapshot
	require.NoError(t, json.Unmarshal([]byte(`[
		{"id": "b", "hostname": "shop", "tags": ["web", "cluster=c1", "backup=12", "run=ab", "point=k3xq", "of=a-later-release", "`+strings.ReplaceAll(tags, " ", `", "`)+`"]},
		{"id": "a", "hostname": "shop", "tags": ["db", "cluster=c1", "backup=12", "run=ab", "point=k3xq"]}]`), &listing))
	h := Read(listing, "shop")
	require.Len(t, h, 1)
	require.Equal(t, 12, h[0].Number)
	require.Equal(t, []Record{r}, h[0].Records)
	require.ElementsMatch(t, listing, h[0].Snapshots)
	for tag := range strings.FieldsSeq(tags) {
		require.True(t, IsOfRecord(tag), tag)
	}
	require.False(t, IsOfRecord("record"), "that may be a service")
}

func FuzzRead(f *testing.F) {
	f.Add("db backup=1 run=a point=p record=n has=db:p unnumbered=1-2 keep=last:1", "web backup=-1 parent=x keep=: has=")
	f.Add("", "dump-of=db dump=1")
	f.Add("db", "web")
	f.Fuzz(func(t *testing.T, a, b string) {
		listing := []transfer.Snapshot{{ID: "a", Parent: "b", Group: "shop", Tags: strings.Fields(a)}, {ID: "b", Parent: "a", Group: "shop", Tags: strings.Fields(b)}}
		require.ElementsMatch(t, listing, Sort(listing))
		w := shop{listing: listing}
		for _, named := range [][]string{nil, {"a"}, {"1"}} {
			_, _ = Choose(w.query("", Past{}, named...)) // it must only not panic
		}
		w.expire("", "db", "web")
	})
}

func TestWhatARecordSays(t *testing.T) {
	w := newShop()
	w.backUp(run{})
	w.backUp(run{diesAfter: 1})
	w.backUp(run{failed: []string{"web"}})
	w.backUp(run{services: []string{"web"}})
	w.backUp(run{restored: &Origin{Parent: 1, Settled: 4}})
	w.backUp(run{})
	h := Read(w.listing, "shop")
	require.Empty(t, h[1].Snapshots)
	require.Equal(t, 3, h[2].Number, "a backup that has died keeps its number")
	require.Equal(t, map[string]string{"web": Failed}, h[2].Lacks())
	require.Equal(t, map[string]string{"db": Apart}, h[3].Lacks())
	var origins []Origin
	for _, b := range h {
		origins = append(origins, b.Origin())
	}
	require.Equal(t, []Origin{{}, {}, {1, 0}, {1, 0}, {1, 4}, {5, 4}}, origins)

	recovered := Attempt{Cluster: "other ID", Services: []string{"db"}, Previous: []string{h[5].Run}}
	require.Equal(t, Origin{6, 6}, h.Record(recovered, nil, nil).Origin, "the quorum was recovered")
}

func TestTheNumberOfABackup(t *testing.T) {
	db, web := run{services: []string{"db"}}, run{services: []string{"web"}, node: "node2"}
	with := func(r run, id, by, cluster string) run {
		r.id, r.by, r.cluster = id, by, cluster
		return r
	}
	for name, c := range map[string]struct {
		first, second run
		pause         time.Duration
		want          int
	}{
		"the schedule on two nodes":     {db, web, time.Minute, 1},
		"the next hour":                 {db, web, time.Hour, 2},
		"a retry on the same node":      {db, run{services: []string{"web"}}, time.Minute, 2},
		"a service that has moved":      {db, run{services: []string{"db"}, node: "node2"}, time.Minute, 2},
		"one command on two nodes":      {with(db, "x", "operator", ""), with(web, "x", "operator", ""), 3 * time.Hour, 1},
		"two commands":                  {with(db, "x", "operator", ""), with(web, "y", "operator", ""), 0, 2},
		"the schedule beside a command": {with(db, "x", "operator", ""), web, 0, 2},
		"a command beside the schedule": {db, with(web, "x", "operator", ""), 0, 2},
		"a new cluster":                 {db, with(web, "", "", "new"), time.Minute, 2},
	} {
		w := newShop()
		w.backUp(c.first)
		require.Equal(t, c.want, w.backUpAfter(c.pause, c.second)[0].Number(), name)
	}
	require.Equal(t, ID{8, "y"}, History{}.Next(Attempt{Run: "y", Counter: ID{7, "x"}}), "another repository has counted on")
	require.Equal(t, ID{7, "x"}, History{}.Next(Attempt{Run: "x", Counter: ID{7, "x"}}))

	w := newShop()
	w.backUp(with(db, "x", "", ""))
	next := func(service, id string, counter ID) ID {
		a := Attempt{Cluster: "ours", Node: "node2", Run: id, By: transfer.BySchedule, Now: w.now, Services: []string{service}, Counter: counter}
		return Read(w.listing, "shop").Next(a)
	}
	require.Equal(t, ID{2, "x"}, next("db", "x", ID{1, "x"}), "a run saves a service again")
	require.Equal(t, ID{1, "x"}, next("web", "y", ID{1, "x"}))
	require.Equal(t, ID{8, "y"}, next("web", "y", ID{7, "z"}), "a later backup is in another repository")
	w.backUp(run{services: []string{"db"}, isOf080: true})
	require.Equal(t, ID{2, "y"}, next("web", "y", ID{}), "a backup of 0.8.0 is not joined")
}

func TestWhichSnapshotsCount(t *testing.T) {
	const recorded = "db backup=1 point=p record=node1 has=db:p"
	for name, c := range map[string]struct{ a, b, want string }{
		"another point":         {"db backup=1 point=q", recorded, "b"},
		"an unnamed service":    {"web backup=1", recorded, "b"},
		"one service twice":     {"db backup=1 point=p", recorded + " has=web:p", ""},
		"an empty record":       {"db backup=1", "web backup=1 record=node1", ""},
		"a repetition by 0.8.0": {"db", "db", "b"},
	} {
		b := Read([]transfer.Snapshot{snapshot("a", 1, "", c.a+" run=x"), snapshot("b", 2, "", c.b+" run=x")}, "shop")[0]
		require.Equal(t, c.want, idsOf(b.Snapshots), name)
		if c.want == "" {
			require.Empty(t, b.Records, name)
		}
	}
}

func TestABackupWithoutANumberFollowsItsParent(t *testing.T) {
	hour5 := newYear.Add(5 * time.Hour).Unix()
	sawHour5 := fmt.Sprintf("db backup=1 point=p record=node1 has=db:p unnumbered=%d-%[1]d", hour5)
	for name, listing := range map[string][]transfer.Snapshot{
		"a clock goes back twice": {snapshot("a", 3, "", "db"), snapshot("b", 2, "a", "db"), snapshot("c", 1, "b", "db")},
		"a clock stands still":    {snapshot("z", 1, "", "db"), snapshot("a", 1, "z", "db")},
		"a fallback":              {snapshot("a", 9, "", sawHour5), snapshot("b", 3, "a", "db"), snapshot("c", 5, "a", "db")},
		"but numbers come first":  {snapshot("a", 2, "b", "db backup=1"), snapshot("b", 1, "", "db backup=2")},
	} {
		require.Equal(t, idsOf(listing), idsOf(Sort(listing)), name)
	}
}
