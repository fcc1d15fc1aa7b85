package lease

import "time"

// At returns the id of a lease that ends at deadline, whoever leads then, and that nothing
// extends. Keys of the v2 API have such leases. The id tells the time, so that every member
// knows it, even when the lease is long gone.
func At(deadline time.Time) int64 { return -deadline.UnixNano() }

// Deadline returns when the lease of the id ends, if that was made by At.
func Deadline(id int64) (deadline time.Time, ok bool) {
	if id >= 0 {
		return time.Time{}, false
	}
	return time.Unix(0, -id).UTC(), true
}
