package cron

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

func TestSchedulesInTimeZones(t *testing.T) {
	for _, c := range []struct{ schedule, times string }{
		{"30 2 * * * in Europe/Berlin", "03-27T01:30 03-28T01:30 03-29T00:30"},
		{"30 2 * * * in Europe/Berlin", "10-30T00:30 10-31T00:30 11-01T01:30"},
		{"*/30 * * * * in Europe/Berlin", "10-31T00:00 10-31T00:30 10-31T01:00 10-31T01:30 10-31T02:00"},
		{"hourly in America/New_York", "03-14T06:00 03-14T07:00 03-14T08:00"},
		{"0 0 * * mon in Asia/Kathmandu", "01-01T00:00 01-03T18:15 01-10T18:15"},
	} {
		s, err := Parse(c.schedule)
		require.NoError(t, err)
		times := strings.Fields(c.times)
		now, err := time.Parse("2006-01-02T15:04", "2027-"+times[0])
		require.NoError(t, err)
		for _, want := range times[1:] {
			now = s.Next(now)
			require.Equal(t, want, now.Format("01-02T15:04"), c.schedule)
			require.Regexp(t, fmt.Sprintf(`^\*-\*-\* \*:(\d+,)*%d[,:]`, now.Minute()), s.Calendar()[0], "the timer fires then")
		}
	}
}
