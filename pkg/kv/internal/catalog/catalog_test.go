package catalog

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func minute(n uint64) time.Time { return time.Date(2026, 5, 1, 0, int(n), 0, 0, time.UTC) }

// A clock says when entry n was applied.
type clock func(n uint64) time.Time

var right clock = minute

func (at clock) labels(log Object) (labels []Label, err error) {
	for n := log.First; n <= log.Last; n++ {
		labels = append(labels, Label{Index: n, Revision: int64(n), Time: at(n)})
	}
	return labels, nil
}

// store reads "CLUSTER:START s10 l11-20 ...". Entry n has revision n.
func (at clock) store(t *testing.T, chains ...string) []*History {
	var all []Object
	for _, text := range chains {
		words := strings.Fields(text)
		var cluster, start uint64
		if _, err := fmt.Sscanf(words[0], "%d:%d", &cluster, &start); err != nil {
			t.Fatal(err)
		}
		for _, word := range words[1:] {
			o := Object{Chain: ChainName(minute(start), cluster), Kind: Log}
			if _, err := fmt.Sscanf(word, "s%d", &o.First); err == nil {
				o.Kind, o.Last = Snapshot, o.First
			} else if _, err := fmt.Sscanf(word, "l%d-%d", &o.First, &o.Last); err != nil {
				t.Fatal(err)
			}
			o.Revision, o.Time = int64(o.Last), at(o.Last)
			all = append(all, o)
		}
	}
	return Histories(Chains(all))
}

func short(objects ...Object) string {
	var words []string
	for _, o := range objects {
		if o.Kind == Snapshot {
			words = append(words, fmt.Sprintf("s%d", o.Last))
		} else {
			words = append(words, fmt.Sprintf("l%d-%d", o.First, o.Last))
		}
	}
	return strings.Join(words, " ")
}

func TestChoose(t *testing.T) {
	const whole = "1:5 s10 l8-12 l13-20 s20 l21-30 l31-40"
	const broken = "1:5 s10 l8-12 l21-30 s35 l31-40"
	for _, row := range []struct {
		chains []string
		point  Point
		want   string
	}{
		{[]string{whole}, Point{}, "s20 l21-30 l31-40"},
		{[]string{whole}, Point{Revision: 15}, "s10 l8-12 l13-20"},
		{[]string{whole}, Point{Revision: 30}, "s20 l21-30 l31-40"}, // a lease may be granted before revision 31
		{[]string{whole}, Point{Time: minute(11)}, "s10 l8-12"},
		{[]string{whole}, Point{Time: minute(20)}, "s20"},
		{[]string{whole}, Point{Time: minute(40)}, "s20 l21-30 l31-40"},
		{[]string{whole}, Point{Time: minute(1)}, "no backup covers"},
		{[]string{whole}, Point{Revision: 15, Time: minute(41)}, "s10 l8-12 l13-20"},
		{[]string{"1:5 s10"}, Point{Time: minute(10)}, "s10"},
		{[]string{"1:5 s10 l11-20"}, Point{Time: minute(15)}, "s10 l11-20"},
		{[]string{"1:5 s10 l11-20 l15-30"}, Point{Time: minute(25)}, "s10 l11-20 l15-30"},
		{[]string{"1:5 l8-12"}, Point{}, "the snapshot of"},
		{[]string{whole, "2:50 s50 l50-60"}, Point{Revision: 15}, "s10 l8-12 l13-20"},
		{[]string{whole}, Point{Revision: 9}, "no backup covers"},
		{[]string{whole}, Point{Revision: 41}, "no backup covers"},
		{[]string{whole}, Point{Time: minute(41)}, "no backup covers"},
		{[]string{whole}, Point{Store: 2}, "there are no such backups"},
		{[]string{broken}, Point{Revision: 12}, "s10 l8-12"},
		{[]string{broken}, Point{Revision: 25}, "the entries 13 to 20 are missing"},
		{[]string{broken}, Point{}, "s35 l31-40"},
		{[]string{"1:5 s10 l11-12 l21-30"}, Point{}, "the entries 13 to 20 are missing"},
		{[]string{"1:5 s10 l11-12 l25-30 l21-40"}, Point{}, "the entries 13 to 20 are missing"},
		{[]string{whole, "1:50 l50-60"}, Point{Revision: 55}, "no backup covers"},
		{[]string{"1:5 s10 l11-12 s30"}, Point{Revision: 20}, "the entries after"},
		{[]string{"1:5 s10 l11-15 l11-20 l16-25"}, Point{}, "s10 l11-15 l11-20 l16-25"},
		{[]string{whole, "1:50 l50-60"}, Point{}, "the snapshot of"},
		{[]string{whole, "1:50 l41-60"}, Point{}, "s20 l21-30 l31-40 l41-60"},
		{[]string{whole, "1:50 l41-50 s50"}, Point{Revision: 45}, "s20 l21-30 l31-40 l41-50"},
		{[]string{whole, "1:50 l41-50 s50"}, Point{Time: minute(40).Add(time.Second)}, "s20 l21-30 l31-40"},
		{[]string{whole, "1:50 s50 l50-60"}, Point{Time: minute(45)}, "no backup covers"},
		{[]string{whole, "1:6 s10"}, Point{}, "s20 l21-30 l31-40"},
		{[]string{whole, "1:50 s50 l50-60"}, Point{Revision: 45}, "no backup covers"},
		{[]string{whole, "2:50 s50 l50-60"}, Point{}, "the backups of the stores"},
		{[]string{whole, "2:50 s50 l50-60"}, Point{Store: 2}, "s50 l50-60"},
		{[]string{whole, "2:6 s10 l11-25"}, Point{}, "the backups of the stores"},
		{[]string{whole, "2:6 s10 l11-25"}, Point{Revision: 22}, "the backups of the stores"},
		{[]string{whole, "2:6 s10 l11-25"}, Point{Revision: 22, Store: 1}, "s20 l21-30"},
	} {
		plan, err := Choose(right.store(t, row.chains...), row.point, right.labels)
		got := short(append([]Object{plan.Snapshot}, plan.Logs...)...)
		refused := err != nil && strings.HasPrefix(err.Error(), row.want)
		if !refused && (err != nil || got != row.want) {
			t.Errorf("%q to %+v: got %q, %v; want %q", row.chains, row.point, got, err, row.want)
		}
	}
}

func TestHistoryCoversItsGaps(t *testing.T) {
	h := right.store(t, "1:5 s10 l8-12 l21-30")[0]
	for revision, want := range map[int64]bool{9: false, 11: true, 25: true, 31: false} {
		if got := h.Covers(Point{Revision: revision}, right.labels); got != want {
			t.Errorf("covers revision %d: %t", revision, got)
		}
	}
}

func TestTimeWithinAnUnreadableLog(t *testing.T) {
	unreadable := func(Object) ([]Label, error) { return nil, io.ErrUnexpectedEOF }
	_, err := Choose(right.store(t, "1:5 s10 l11-20"), Point{Time: minute(15)}, unreadable)
	if !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestExpired(t *testing.T) {
	const whole = "1:5 s10 l8-12 l13-20 s20 l21-30 s35 l31-40"
	const retention = 100 * time.Minute
	for _, row := range []struct {
		chains []string
		idle   time.Duration // minutes
		want   string
	}{
		{[]string{whole}, 0, ""},
		{[]string{whole}, 89, ""}, // the longest step, of 10 minutes, does not count
		{[]string{whole}, 90, "s10 l8-12"},
		{[]string{whole}, 100, "s10 s20 l8-12 l13-20 l21-30"},
		{[]string{"1:5 s20 s10 l13-20 l8-12"}, 999, "s10 l8-12"},
		{[]string{"1:5 s10 l8-20", "1:50 s20 l21-30"}, 999, ""},
		{[]string{"1:5 s10 l8-12", "1:50 l50-60"}, 999, ""},
		{[]string{"1:5 l8-12", "1:50 s50 l50-60"}, 999, "l8-12"},
		{[]string{"1:5 s10 l8-40", "1:6 s11"}, 999, ""},
		{[]string{"1:5 s10 l8-12", "1:50 s50 l50-60"}, 99, ""},
		{[]string{"1:5 s10 l8-12", "1:50 s50 l50-60"}, 100, "s10 l8-12"},
		{[]string{"1:50 s10 l8-12", "1:5 s50 l50-60"}, 100, "s10 l8-12"},
		{[]string{"1:5 s10 l8-70", "1:50 s50 l50-60"}, 999, ""},
		{[]string{"1:5 s10 l8-12 l40-40 s40", "1:20 s20 l21-30"}, 999, "s20 l21-30 s10 l8-12"},
		{[]string{"1:50 l50-60"}, 999, ""}, // its snapshot may be on its way
		{[]string{"2:5 s10 l8-12 s20 l13-20", "1:50 s50 l50-50"}, 999, ""},
	} {
		if got := short(Find(right.store(t, row.chains...), 1).Expired(retention, row.idle*time.Minute, func(Object) bool { return true })...); got != row.want {
			t.Errorf("%q after %d minutes: %q expires, want %q", row.chains, row.idle, got, row.want)
		}
	}
}

func TestNothingExpiresBeforeASnapshotThatIsNotSound(t *testing.T) {
	history := Find(right.store(t, "1:5 s10 l10-12 l13-20 s20 l21-30 s35 l31-40"), 1)
	for sound, want := range map[string]struct{ expired, asked string }{"s20": {"s10 l10-12", "s35 s20"}, "none": {"", "s35 s20"}} {
		var asked []Object
		expired := history.Expired(time.Minute, time.Hour, func(snapshot Object) bool {
			asked = append(asked, snapshot)
			return short(snapshot) == sound
		})
		require.Equal(t, want.expired, short(expired...), sound)
		require.Equal(t, want.asked, short(asked...), sound)
	}
}

func TestSpansEndAtGaps(t *testing.T) {
	var got []Object
	for _, span := range right.store(t, "1:5 s10 l8-12 s12 l21-30 s35 l31-40 s50")[0].Chains[0].Spans() {
		got = append(got, span.From, span.To)
	}
	if want := "s10 l8-12 s35 l31-40 s50 s50"; short(got...) != want {
		t.Errorf("got %q, want %q", short(got...), want)
	}
}

func FuzzParseName(f *testing.F) {
	own := Object{Chain: ChainName(minute(1), 7), Kind: Log, First: 1, Last: 2, Revision: 3, Time: minute(4), Mark: 5, Encrypted: true}
	if got, ok := ParseName(own.Name()); !ok || got != own {
		f.Fatalf("%s reads as %+v", own.Name(), got)
	}
	for _, name := range []string{own.Name(), "../" + own.Name(), own.Name() + ".bak", "notes.txt"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if o, ok := ParseName(name); ok && (o.Name() != name || strings.Count(name, "/") != 1 || strings.Contains(name, "..")) {
			t.Errorf("%q is taken for %+v", name, o)
		}
	})
}
