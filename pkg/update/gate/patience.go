package gate

import "time"

// patience decides for how long the gate waits. Its times are uptimes; it has no clock.
type patience struct {
	deadline       time.Duration
	outageDeadline time.Duration
	// extended says that an outage has held up the node beyond the deadline. It stays true, since
	// workloads need time to recover after the outage has ended.
	extended bool
}

func newPatience(now, timeout time.Duration) patience {
	deadline := now + timeout
	return patience{deadline: deadline, outageDeadline: deadline + min(timeout, maxOutageWait)}
}

func (p patience) overdue(now time.Duration) bool { return now > p.deadline }

// after returns the patience that is left after a verdict against the version.
func (p patience) after(v verdict, now time.Duration) patience {
	if p.overdue(now) && v.Outage {
		p.extended = true
	}
	return p
}

// exhausted says whether the gate gives the version up.
func (p patience) exhausted(now time.Duration) bool {
	if p.extended {
		return now > p.outageDeadline
	}
	return p.overdue(now)
}
