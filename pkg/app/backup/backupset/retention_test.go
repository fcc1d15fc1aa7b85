package backupset

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const day = 24 * time.Hour

func keeping(keep map[string]int, within time.Duration) *shop {
	w := newShop()
	w.keep["db"], w.keep["web"] = KeepTags(keep, within), KeepTags(keep, within)
	return w
}

func (w *shop) numbers() (all []int) {
	for _, b := range Read(w.listing, "shop") {
		all = append(all, b.Number)
	}
	return all
}

func TestWhichBackupsStay(t *testing.T) {
	var whole run
	manual, onlyDB := run{by: transfer.ByOperator}, run{services: []string{"db"}}
	shrunk, undumped, failed, died := db("state=shrunk"), db("state=undumped"), db("trial=failed"), onlyDB
	failed.services, died.diesAfter = onlyDB.services, 1
	for name, c := range map[string]struct {
		runs  []run
		pause time.Duration
		want  []int
	}{
		"the last two":                 {[]run{whole, whole, whole, whole}, time.Hour, []int{3, 4}},
		"one by hand counts by itself": {[]run{whole, whole, manual, manual, manual}, time.Hour, []int{1, 2, 3, 4, 5}},
		"it stays for a week":          {append([]run{manual, manual, manual}, make([]run, 6)...), day, []int{2, 3, 8, 9}},
		"a passed trial":               {[]run{db("trial=restored"), db("trial=verified"), whole, whole, whole}, time.Hour, []int{1, 2, 4, 5}},
		"shrunk data":                  {[]run{whole, whole, whole, db("state=shrunk")}, time.Hour, []int{1, 2, 3, 4}},
		"failed trials":                {[]run{whole, whole, db("trial=failed"), db("trial=failed")}, time.Hour, []int{1, 2, 3, 4}},
		"deaths displace nothing":      {[]run{whole, whole, {diesAfter: 1}, {diesAfter: 1}}, time.Hour, []int{1, 2, 3, 4}},
		"an incomplete one":            {append([]run{{services: []string{"db"}, tags: map[string]string{"db": "state=incomplete"}}}, make([]run, 7)...), day, []int{7, 8}},
		"a service that is left out":   {[]run{whole, whole, whole, onlyDB, onlyDB, onlyDB}, time.Hour, []int{2, 3, 5, 6}},
		"data that stays shrunk":       {append([]run{whole, failed}, slices.Repeat([]run{shrunk}, 9)...), day, []int{1, 5, 6, 7, 8, 9, 10, 11}},
		"a death after a shrinkage":    {[]run{whole, whole, whole, shrunk, died}, time.Hour, []int{1, 2, 3, 4, 5}},
		"the last that counts":         {append([]run{failed}, slices.Repeat([]run{died}, 8)...), day, []int{1, 3, 4, 5, 6, 7, 8, 9}},
		"a trial without a dump": {
			append([]run{db("trial=verified"), whole, db("trial=verified state=undumped"), undumped, undumped}, make([]run, 7)...),
			day, []int{1, 3, 4, 5, 11, 12},
		},
		"another cluster":   {[]run{{cluster: "lost"}, whole, whole, whole}, time.Hour, []int{1, 3, 4}},
		"those of 0.8.0":    {[]run{{isOf080: true}, {isOf080: true}, whole}, time.Hour, []int{0, 1}},
		"a clock was ahead": {[]run{{skew: year}, whole, whole, whole}, time.Hour, []int{3, 4}},
		"a clock jumps":     {[]run{whole, whole, whole, {skew: year}}, time.Hour, []int{3, 4}},
	} {
		w := keeping(map[string]int{"last": 2}, 0)
		for _, r := range c.runs {
			w.backUpAfter(c.pause, r)
		}
		w.expire("ours", "db", "web")
		require.Equal(t, c.want, w.numbers(), name)
	}
}

func TestWhichTwoDaysStay(t *testing.T) {
	for name, c := range map[string]struct{ hours, want []int }{
		"the first fills a free place": {[]int{1, 2, 3}, []int{1, 3}},
		"a weekly schedule":            {[]int{168, 336, 504}, []int{2, 3}},
		"a night's pause":              {[]int{24, 48, 49, 72}, []int{3, 4}},
		"a clock jumps ahead":          {[]int{24, 48, 1200}, []int{1, 2, 3}},
		"a clock jumps back":           {[]int{240, 264, 288, 120}, []int{2, 3, 4}},
		"a clock was behind once":      {[]int{240, 264, -7000, 265, 266}, []int{1, 5}},
	} {
		w := keeping(map[string]int{"daily": 2}, 0)
		for _, hour := range c.hours {
			w.backUpAfter(newYear.Add(time.Duration(hour)*time.Hour).Sub(w.now), run{})
		}
		w.expire("ours", "db", "web")
		require.Equal(t, c.want, w.numbers(), name)
	}
}

func TestTheDefaultOverAYear(t *testing.T) {
	w := keeping(project.DefaultKeep(), 48*time.Hour)
	for range 365 {
		w.backUpAfter(day, run{})
		w.expire("ours", "db", "web")
	}
	var days []string
	for _, b := range Read(w.listing, "shop") {
		days = append(days, b.Time.Format("01-02"))
	}
	require.Equal(t, []string{"08-31", "09-30", "10-31", "11-30", "12-12", "12-19", "12-26", "12-27", "12-28", "12-29", "12-30", "12-31", "01-01"}, days)
}

func TestAWrongClockEmptiesNoWindow(t *testing.T) {
	for _, skew := range []time.Duration{year, -year} {
		w := keeping(project.DefaultKeep(), 48*time.Hour)
		for hour := range 20 {
			r := run{}
			if hour >= 10 && hour < 14 {
				r.skew = skew
			}
			w.backUp(r)
			require.Empty(t, w.expire("ours", "db", "web"), "%v, hour %d", skew, hour)
		}
	}
}

func TestABackupFromAWrongClockTakesNoPlaceOfAMonth(t *testing.T) {
	w := keeping(map[string]int{"monthly": 2}, 0)
	w.backUp(run{})
	w.backUpAfter(31*day, run{})
	w.backUp(run{})
	w.backUp(run{skew: year})
	w.expire("ours", "db", "web")
	require.Equal(t, []int{1, 3, 4}, w.numbers(), "the clock has just jumped")
	w.backUp(run{})
	w.backUp(run{})
	w.expire("ours", "db", "web")
	require.Equal(t, []int{1, 6}, w.numbers())
}

func TestEachServiceHoldsWholeBackups(t *testing.T) {
	fill := func(web map[string]int) *shop {
		w := keeping(map[string]int{"last": 1}, 0)
		w.keep["web"] = KeepTags(web, 0)
		for range 4 {
			w.backUp(run{})
		}
		w.backUp(run{services: []string{"db"}})
		return w
	}
	require.ElementsMatch(t, []string{"db1-", "web1-"}, fill(map[string]int{"last": 3}).expire("ours", "db", "web"))
	require.Empty(t, fill(nil).expire("ours", "db", "web"), "web keeps all")
	require.Empty(t, fill(map[string]int{"fortnightly": 1}).expire("ours", "db", "web"), "a later release may know that")
	require.Len(t, fill(nil).expire("ours", "db"), 6, "a removed service holds only its last")
	spared := Retention{Cluster: "ours", Group: "shop", Project: []string{"db", "web"}, Spared: []string{"web1-"}}
	require.Empty(t, Expired(fill(map[string]int{"last": 3}).listing, spared))
}

func TestADumpGoesWithItsSnapshot(t *testing.T) {
	w := keeping(map[string]int{"last": 1}, 0)
	w.backUp(db("dump=a"))
	w.backUp(db("dump=b"))
	for _, dump := range []string{"a", "b", "c"} {
		w.listing = append(w.listing, transfer.Snapshot{ID: dump, Group: "shop", Tags: []string{"dump-of=db", "cluster=ours", "dump=" + dump}})
	}
	r := Retention{Cluster: "ours", Group: "shop", Project: []string{"db", "web"}}
	require.ElementsMatch(t, []string{"db1-", "web1-", "a"}, Expired(w.listing, r), "a backup may be about to use c")
	r.Idle = []string{"db"}
	for id, tags := range map[string]string{"of-web": "dump-of=web cluster=ours", "of-another-cluster": "dump-of=db cluster=other"} {
		w.listing = append(w.listing, transfer.Snapshot{ID: id, Group: "shop", Tags: strings.Fields(tags + " dump=" + id)})
	}
	w.listing = append(w.listing, transfer.Snapshot{ID: "of-blog", Group: "blog", Tags: []string{"dump-of=db", "cluster=ours", "dump=d"}})
	require.ElementsMatch(t, []string{"db1-", "web1-", "a", "c"}, Expired(w.listing, r))
}

func TestADumpStaysWhileAnySnapshotUsesIt(t *testing.T) {
	w := keeping(map[string]int{"last": 1}, 0)
	w.backUp(db("dump=a"))
	w.backUp(db("dump=a"))
	w.listing = append(w.listing, snapshot("a", 0, "", "dump-of=db cluster=ours dump=a"))
	slices.Reverse(w.listing)
	require.ElementsMatch(t, []string{"db1-", "web1-"}, w.expire("ours", "db", "web"))
}

func TestOnlyBackupsOfAnIdleServiceOfTheProjectExpire(t *testing.T) {
	w := keeping(map[string]int{"last": 1}, 0)
	w.backUp(run{services: []string{"web"}})
	w.backUp(run{services: []string{"web"}})
	require.Empty(t, w.expire("ours", "db"))
	r := Retention{Cluster: "ours", Group: "shop", Project: []string{"db", "web"}, Idle: []string{"db"}}
	require.Empty(t, Expired(w.listing, r))
	r.Idle = []string{"web"}
	require.Equal(t, []string{"web1-"}, Expired(w.listing, r))
}

func TestFailingBackupsAgeNoGoodOne(t *testing.T) {
	for name, failing := range map[string]run{"no snapshot": {failed: []string{"db"}}, "failed trials": db("trial=failed"), "deaths": {diesAfter: 1}} {
		w := keeping(map[string]int{"last": 1}, 48*time.Hour)
		for _, r := range slices.Concat(make([]run, 3), slices.Repeat([]run{failing}, 30), make([]run, 1)) {
			pause := day
			if reflect.DeepEqual(r, run{}) {
				pause = time.Hour
			}
			w.backUpAfter(pause, r)
			w.expire("ours", "db", "web")
		}
		require.Equal(t, []int{1, 2, 3}, w.numbers()[:3], name)
		require.Less(t, len(w.numbers()), 15, "%s: the failed ones expire", name)
	}
}

func TestAChangedKeepNeedsNoNewSnapshot(t *testing.T) {
	w := keeping(map[string]int{"last": 10}, 0)
	for range 3 {
		w.backUp(run{services: []string{"db"}})
	}
	r := Retention{Cluster: "ours", Group: "shop", Project: []string{"db"}}
	require.Empty(t, Expired(w.listing, r))
	r.Keep = map[string][]string{"db": KeepTags(map[string]int{"last": 1}, 0)}
	require.Equal(t, []string{"db1-", "db2-"}, Expired(w.listing, r))
}
