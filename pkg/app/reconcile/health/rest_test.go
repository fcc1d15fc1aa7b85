package health

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenAStartHasComeToRest(t *testing.T) {
	const forever = 1000
	computes := func(l *Look, _ int) { l.Own.CPU += time.Second / 10 }
	migrates := func(l *Look, second int) {
		l.Databases.CPU, l.Stamp = l.Databases.CPU+time.Second, strconv.Itoa(second)
	}
	for name, c := range map[string]struct {
		work           func(l *Look, second int)
		works, endsAt  int // in seconds
		wasBusy, doubt bool
	}{
		"idle":                 {work: computes, endsAt: 5},
		"computes":             {work: computes, works: 20, endsAt: 25},
		"downloads":            {work: func(l *Look, _ int) { l.Own.Received += 100 << 10 }, works: 20, endsAt: 25},
		"writes a little":      {work: func(l *Look, second int) { l.Stamp = strconv.Itoa(second) }, works: 20, endsAt: 25},
		"says something new":   {work: func(l *Look, second int) { l.Output = strings.Repeat("x", second) }, works: 20, endsAt: 25},
		"repeats itself":       {work: func(l *Look, second int) { l.Output = "poll " + strconv.Itoa(second) }, works: forever, endsAt: 6},
		"its database works":   {work: migrates, works: 200, endsAt: 205},
		"always computes":      {work: computes, works: forever, endsAt: 30, doubt: true},
		"always writes":        {work: migrates, works: forever, endsAt: 300, doubt: true},
		"as its predecessor":   {work: migrates, works: forever, wasBusy: true, endsAt: 30, doubt: true},
		"reads the whole disk": {work: func(l *Look, _ int) { l.Own.Bytes += 1 << 20 }, works: 100, endsAt: 105},
	} {
		rest, look := Rest{WasBusy: c.wasBusy, Timeout: 5 * time.Minute}, Look{At: time.Unix(1e9, 0)}
		second, hasEnded, isBusy := -1, false, false
		for !hasEnded {
			second++
			look.At = look.At.Add(time.Second)
			if second > 0 && second <= c.works {
				c.work(&look, second)
			}
			rest.Note(look)
			hasEnded, isBusy = rest.HasEnded()
		}
		require.Equal(t, c.endsAt, second, name)
		require.Equal(t, c.doubt, isBusy, name)
	}
}
