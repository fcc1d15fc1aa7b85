package ping

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Statistics sum up what Ping saw.
type Statistics struct {
	Sent, Received, Duplicates, Errors int

	Time     time.Duration // from the first request to the last
	Min, Max time.Duration // of the round trips

	sum, squares float64 // of the round trips, in milliseconds
}

func (s *Statistics) add(a Answer) {
	switch {
	case a.Err != "":
		s.Errors++
		return
	case a.Duplicate:
		s.Duplicates++
	default:
		s.Received++
	}
	if s.Received+s.Duplicates == 1 {
		s.Min = a.RTT
	}
	s.Min, s.Max = min(s.Min, a.RTT), max(s.Max, a.RTT)
	ms := milliseconds(a.RTT)
	s.sum += ms
	s.squares += ms * ms
}

// String gives the lines that scripts cut their numbers out of, as iputils' ping prints
// them.
func (s Statistics) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d packets transmitted, %d received", s.Sent, s.Received)
	if s.Duplicates > 0 {
		fmt.Fprintf(&b, ", +%d duplicates", s.Duplicates)
	}
	if s.Errors > 0 {
		fmt.Fprintf(&b, ", +%d errors", s.Errors)
	}
	if s.Sent > 0 {
		fmt.Fprintf(&b, ", %.6g%% packet loss", float64(s.Sent-s.Received)*100/float64(s.Sent))
	}
	fmt.Fprintf(&b, ", time %dms\n", s.Time.Milliseconds())
	if n := float64(s.Received + s.Duplicates); n > 0 {
		average := s.sum / n
		deviation := math.Sqrt(max(0, s.squares/n-average*average))
		fmt.Fprintf(&b, "rtt min/avg/max/mdev = %.3f/%.3f/%.3f/%.3f ms", milliseconds(s.Min), average, milliseconds(s.Max), deviation)
	}
	return b.String()
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
