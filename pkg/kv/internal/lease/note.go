package lease

import (
	"slices"
	"time"
)

// A new leader would give every lease its full time again, and one that is long would not
// end while leaders change. So the leader has what is left noted by all members now and then.

// Note keeps how many seconds a lease has left, for whoever leads next. 0 is all of its time.
func (l *Leases) Note(id, left int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.byID[id]
	if x == nil {
		return ErrNotFound
	}
	x.left = left
	return nil
}

// Noted says whether a lease would end early if another member led. After it was renewed,
// that must be undone BEFORE anybody relies on its time.
func (l *Leases) Noted(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.byID[id]
	return x != nil && x.left > 0
}

// TTL returns the time to live of a lease, in seconds, if it is there.
func (l *Leases) TTL(id int64) (int64, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.byID[id]
	if x == nil {
		return 0, false
	}
	return x.TTL, true
}

// Aged returns, sorted by id, up to limit leases that have lost at least age since they were
// renewed or noted, and as TTL the seconds they have left.
func (l *Leases) Aged(now time.Time, age time.Duration, limit int) []Lease {
	l.mu.Lock()
	defer l.mu.Unlock()
	var aged []Lease
	for _, x := range l.queue {
		left := x.expiry.Sub(now)
		if _, fixed := Deadline(x.ID); !fixed && left > time.Second && x.full()-left >= age && len(aged) < limit {
			aged = append(aged, Lease{x.ID, int64(left.Seconds())})
		}
	}
	slices.SortFunc(aged, byID)
	return aged
}

// full returns the time that a new leader gives the lease.
func (x *lease) full() time.Duration {
	if x.left > 0 {
		return time.Duration(x.left) * time.Second
	}
	return time.Duration(x.TTL) * time.Second
}
