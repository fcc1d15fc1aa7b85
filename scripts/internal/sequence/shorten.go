package sequence

import (
	"slices"
	"time"
)

// shorten removes runs of steps while the rest still fails: first halves, and at last single steps,
// until no single step can go or the deadline has passed.
func shorten(steps []string, deadline time.Time, fails func([]string) bool) []string {
	width := len(steps) / 2
	for width > 0 {
		before := len(steps)
		for from := 0; from < len(steps); {
			if !time.Now().Before(deadline) {
				return steps
			}
			to := min(from+width, len(steps))
			fewer := slices.Concat(steps[:from], steps[to:])
			if fails(fewer) {
				steps = fewer
			} else {
				from = to
			}
		}
		// Removing one step can make an earlier one needless, so single steps get another pass.
		if width > 1 || len(steps) == before {
			width /= 2
		}
	}
	return steps
}
