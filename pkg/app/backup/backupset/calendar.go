package backupset

import (
	"slices"
	"time"
)

// This file gives retention its days and ages. It goes by the order of the backups, and distrusts their times.

// maxStep is the most by which one backup makes the earlier ones older. A longer gap may be the jump of a clock.
const maxStep = 24 * time.Hour

// A calendar has a time and an age for each backup of a history, by its index.
type calendar struct {
	times []time.Time
	ages  []time.Duration
	// hasJustJumped says that the last backup is dated before the one before it, or unusually long after that.
	// It then takes no other's day or month.
	hasJustJumped bool
}

func newCalendar(h History) calendar {
	c := calendar{times: plausibleTimes(h)}.without(nil)
	if last := len(h) - 1; last >= 2 {
		gap, before := h[last].Time.Sub(h[last-1].Time), h[last-1].Time.Sub(h[last-2].Time).Abs()
		c.hasJustJumped = gap < -maxStep || gap > 2*maxStep && gap/4 > before
	}
	return c
}

// without returns the calendar in which some backups make no other older.
func (c calendar) without(failed map[int]bool) calendar {
	c.ages = make([]time.Duration, len(c.times))
	for i := len(c.times) - 2; i >= 0; i-- {
		c.ages[i] = c.ages[i+1]
		if !failed[i+1] {
			c.ages[i] += min(max(c.times[i+1].Sub(c.times[i]), 0), maxStep)
		}
	}
	return c
}

// plausibleTimes gives a backup the time of the one before it, if its own does not fit between its neighbours'.
func plausibleTimes(h History) (times []time.Time) {
	for i, b := range h {
		times = append(times, b.Time)
		if i == 0 || i == len(h)-1 || h[i-1].Time.After(h[i+1].Time) {
			continue
		}
		if b.Time.Before(h[i-1].Time) || b.Time.After(h[i+1].Time) {
			times[i] = h[i-1].Time
		}
	}
	return times
}

// younger returns those of some backups that are less old than an age.
func (c calendar) younger(indexes []int, age time.Duration) []int {
	return slices.DeleteFunc(slices.Clone(indexes), func(at int) bool { return c.ages[at] >= age })
}

// thin returns the last backup of each of the last hours, days and so on that have any. As restic does, it adds the
// first backup while a period has not reached its count.
func (c calendar) thin(indexes []int, keep map[string]int) (kept []int) {
	for period, count := range keep {
		if period == window {
			continue
		}
		seen := map[string]bool{}
		for i, at := range slices.Backward(indexes) {
			if c.hasJustJumped && at == len(c.times)-1 && period != "last" {
				continue
			}
			name := bucket(period, c.times[at])
			if count > 0 && (period == "last" || !seen[name] || i == 0) {
				kept, seen[name] = append(kept, at), true
				count--
			}
		}
	}
	return kept
}
