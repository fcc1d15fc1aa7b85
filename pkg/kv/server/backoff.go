package server

import "time"

// A backoff spaces out the attempts at something that keeps failing. The zero value allows one now.
type backoff struct {
	delay time.Duration
	next  time.Time
}

const maxBackoff = 10 * time.Minute

func (b *backoff) isDue(now time.Time) bool { return !now.Before(b.next) }

// note takes an attempt. The delay doubles from one unit to resumeWithin units, or to ten times what the
// attempt took, which spares the disks of a large store. It starts over if an attempt was not needed
// for a while after it was due.
func (b *backoff) note(began, ended time.Time, unit time.Duration) {
	limit := max(resumeWithin*unit, min(10*ended.Sub(began), maxBackoff))
	if began.Sub(b.next) > max(b.delay, 5*unit) {
		b.delay = 0
	}
	b.delay = min(max(2*b.delay, unit), limit)
	b.next = ended.Add(b.delay)
}
