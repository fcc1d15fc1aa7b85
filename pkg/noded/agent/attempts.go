package agent

import (
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
)

const maxRenewDelay = 10 * time.Second

// attempts is what the keeper remembers of its requests for a grant since it last needed nothing.
// It does no I/O and has no clock.
type attempts struct {
	next       time.Time // no request before then
	delay      time.Duration
	inUseSince time.Time // of the unbroken series of InUse refusals, or zero
}

func (a attempts) none() bool { return a.delay == 0 }

// after adds a request that has ended at now. refusal is nil if it was granted or has failed.
func (a attempts) after(refusal *authority.Refusal, now time.Time) attempts {
	a.delay = min(2*a.delay+time.Second/2, maxRenewDelay)
	a.next = now.Add(a.delay)
	inUse := refusal != nil && refusal.Kind == authority.InUse
	switch {
	case !inUse:
		a.inUseSince = time.Time{}
	case a.inUseSince.IsZero():
		a.inUseSince = now
	}
	return a
}
