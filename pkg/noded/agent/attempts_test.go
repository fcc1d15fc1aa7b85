package agent

import (
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// Only an unbroken series of refusals may expel a node as a clone.
func TestWhenANodeAsksAgain(t *testing.T) {
	inUse, denied := &authority.Refusal{Kind: authority.InUse}, &authority.Refusal{Kind: authority.Denied}
	minute := func(n int) time.Time { return time.Unix(int64(60*n), 0) }
	var a attempts
	if !a.none() {
		t.Error("the first attempt is not the first")
	}
	for i, step := range []struct {
		refusal    *authority.Refusal
		delay      time.Duration
		inUseSince time.Time
	}{
		{inUse, 500 * time.Millisecond, minute(0)},
		{inUse, 1500 * time.Millisecond, minute(0)},
		{denied, 3500 * time.Millisecond, time.Time{}},
		{inUse, 7500 * time.Millisecond, minute(3)},
		{nil, maxRenewDelay, time.Time{}},
	} {
		a = a.after(step.refusal, minute(i))
		if a.none() || a.next.Sub(minute(i)) != step.delay || !a.inUseSince.Equal(step.inUseSince) {
			t.Errorf("after attempt %d: %+v", i, a)
		}
	}
}

func TestWhenTheComponentsStartAnew(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*local.State)
		want   bool
	}{
		"a new key":    {func(s *local.State) { s.Node.ID = "other" }, false},
		"a move":       {func(s *local.State) { s.Node.Address = host(9) }, true},
		"another part": {func(s *local.State) { s.Node.Replica = !s.Node.Replica }, true},
		"an expulsion": {func(s *local.State) { s.Expelled = "removed" }, true},
	} {
		for _, replica := range []bool{false, true} {
			started, _ := settled(t, replica)
			now := started.state
			test.change(&now)
			if got := startsAnew(started.state, now); got != test.want {
				t.Errorf("%s, replica %t: got %t", name, replica, got)
			}
		}
	}
}
