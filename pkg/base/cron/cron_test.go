package cron

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// examples has the next two times after Tuesday, 1 December 2026, 10:30.
func examples() map[string]string {
	return map[string]string{
		"hourly":              "2026-12-01 11:00, 2026-12-01 12:00",
		"@daily":              "2026-12-02 00:00, 2026-12-03 00:00",
		"weekly":              "2026-12-06 00:00, 2026-12-13 00:00",
		"monthly":             "2027-01-01 00:00, 2027-02-01 00:00",
		"* * * * *":           "2026-12-01 10:31, 2026-12-01 10:32",
		"*/25 9-10 * * *":     "2026-12-01 10:50, 2026-12-02 09:00",
		"30 10 * * FRI-7":     "2026-12-04 10:30, 2026-12-05 10:30",
		"0 3 * * mon-sun":     "2026-12-02 03:00, 2026-12-03 03:00",
		"0 3 * * Sat-Sun":     "2026-12-05 03:00, 2026-12-06 03:00",
		"0 3 * * sun-sun":     "2026-12-06 03:00, 2026-12-13 03:00",
		"0 0 3 * mon":         "2026-12-03 00:00, 2026-12-07 00:00",
		"0 0 */2 * mon":       "2026-12-07 00:00, 2026-12-21 00:00",
		"5,7-20/9 4 29 feb *": "2028-02-29 04:05, 2028-02-29 04:07",
	}
}

func start() time.Time { return time.Date(2026, 12, 1, 10, 30, 0, 0, time.UTC) }

func TestNext(t *testing.T) {
	const layout = "2006-01-02 15:04"
	for text, want := range examples() {
		s, err := Parse(text)
		require.NoError(t, err)
		first := s.Next(start().In(time.FixedZone("", 3600)))
		require.Equal(t, want, first.Format(layout)+", "+s.Next(first.Add(time.Second)).Format(layout), text)
	}
}

func TestMistakes(t *testing.T) {
	for _, text := range []string{"", "nightly", "* * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "5/2 * * * *", "*/0 * * * *", "9-3 * * * *", "1,,2 * * * *", "0 0 30 2 *", "* * * * 8", "03:00"} {
		_, err := Parse(text)
		require.ErrorContains(t, err, "invalid schedule", text)
	}
}

func TestARefusalNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"0 3 * * fri-mon": "the weekday has the range fri-mon, which runs backwards; write 5-7,0-1",
		"0 22-2 * * *":    "write 22-23,0-2",
		"0 3 * * monday":  "the weekday takes 0 to 7 or sun to sat",
		"0 3 * * * CET":   "without a length or a time zone",
		"03:00 2h CET":    `such as "30 3 * * *" for 03:30`,
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want)
	}
}

func FuzzParse(f *testing.F) {
	for text := range examples() {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := Parse(text); err == nil {
			require.True(t, s.Next(start()).After(start()))
			require.Regexp(t, `^[a-z0-9,*: -]+ UTC$`, s.Calendar()[0])
		}
	})
}
