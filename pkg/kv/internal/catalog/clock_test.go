package catalog

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const year = 365 * 24 * time.Hour

// wrong returns a clock that is off while the entries from first to last are applied.
func wrong(first, last uint64, by time.Duration) clock {
	return func(n uint64) time.Time {
		if first <= n && n <= last {
			return minute(n).Add(by)
		}
		return minute(n)
	}
}

func TestWrongClocksChooseNothing(t *testing.T) {
	chains := []string{"1:90 s10 l8-12 l13-20", "1:5 s22 l21-21 l22-30", "1:50 s32 l31-31 l32-40"}
	for name, row := range map[string]struct {
		clock clock
		point Point
		want  string // the plan, or the revisions that the error lists
	}{
		"newest after a clock ahead":  {wrong(21, 30, year), Point{}, "s32 l32-40"},
		"newest with a clock behind":  {wrong(31, 40, -year), Point{}, "s32 l32-40"},
		"a revision":                  {wrong(21, 30, -year), Point{Revision: 25}, "s22 l22-30"},
		"a time before a clock ahead": {wrong(21, 30, year), Point{Time: minute(15)}, "s10 l8-12 l13-20"},
		"a time after a clock behind": {wrong(21, 30, -year), Point{Time: minute(35)}, "s32 l32-40"},
		"a first boot with one ahead": {wrong(0, 20, year), Point{Time: minute(35)}, "s32 l32-40"},
		"a time after a clock ahead":  {wrong(21, 30, year), Point{Time: minute(35)}, "20 35"},
		"a time before one behind":    {wrong(21, 30, -year), Point{Time: minute(15)}, "15 30"},
		"and it is still behind":      {wrong(21, 40, -year), Point{Time: minute(15)}, "15 40"},
		"a time in a term ahead":      {wrong(21, 30, year), Point{Time: minute(25)}, "20 30"},
		"a time in a term behind":     {wrong(21, 30, -year), Point{Time: minute(25)}, "20 30"},
		"set back within a log":       {wrong(25, 26, -5*time.Minute), Point{Time: minute(23)}, "23 26"},
	} {
		plan, err := Choose(row.clock.store(t, chains...), row.point, row.clock.labels)
		got := short(append([]Object{plan.Snapshot}, plan.Logs...)...)
		if err != nil {
			var listed []string
			for _, line := range strings.Split(err.Error(), "\n  revision ")[1:] {
				listed = append(listed, strings.Fields(line)[0])
			}
			got = strings.Join(listed, " ")
		}
		if got != row.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, row.want)
		}
	}
}

// No name shows that the second log passes the time too.
func TestClockThatIsSetBackBetweenTwoLogs(t *testing.T) {
	setBack := wrong(21, 30, -12*time.Minute)
	plan, err := Choose(setBack.store(t, "1:5 s10 l11-20 l21-30"), Point{Time: minute(15)}, setBack.labels)
	if err == nil || !strings.Contains(err.Error(), "ambiguous") {
		t.Errorf("got %+v, %v", plan.Target, err)
	}
}

// A month of backups, with a log every hour and a snapshot every six.
func TestRetentionSurvivesAWrongClock(t *testing.T) {
	const retention, hours = 7 * 24 * time.Hour, 30 * 24
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 200 {
		first := 1 + random.Uint64N(hours)
		last, by := first+random.Uint64N(hours/3), time.Duration(random.Int64N(int64(2*year)))-year
		by >>= random.IntN(12)
		if round == 0 {
			by = 0
		}
		var all []Object
		for n := uint64(1); n <= hours; n++ {
			o := Object{Chain: ChainName(minute(0), 1), Kind: Log, First: n, Last: n, Time: minute(60 * n)}
			if first <= n && n <= last {
				o.Time = o.Time.Add(by)
			}
			all = append(all, o)
			if n%6 == 1 {
				o.Kind = Snapshot
				all = append(all, o)
			}
		}
		kept := uint64(0) // the oldest snapshot that stays
		for _, o := range Histories(Chains(all))[0].Expired(retention, 0, func(Object) bool { return true }) {
			kept = max(kept, o.Last+1)
		}
		age := time.Duration(hours-kept) * time.Hour
		longest := retention + retention/2 + 9*time.Hour
		if by == 0 {
			longest = retention + 7*time.Hour
		}
		if age < retention || age > longest {
			t.Fatalf("with a clock off by %v in the hours %d to %d, the backups reach back %v", by, first, last, age)
		}
	}
}
