package server

import (
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

// evenVoters is the leader's memory of since when the number of voters has been even.
type evenVoters struct {
	since   time.Time
	changed uint64 // Cluster.Changed at that time
}

// plan demotes a voter once the members have stayed the same for a while: a hand-over passes
// through an even number, and a learner that is catching up will make it odd by itself.
func (e *evenVoters) plan(c *cluster.Cluster, config Config, health map[uint64]cluster.Health, now time.Time) []cluster.Step {
	steps := c.Odd(config.Policy, health)
	if len(steps) == 0 || e.since.IsZero() || e.changed != c.Changed {
		e.since, e.changed = now, c.Changed
		return nil
	}
	patience := 10 * config.Election
	for _, id := range c.Learners() {
		if health[id].Away == 0 {
			patience = max(patience, config.Policy.Away)
		}
	}
	if now.Sub(e.since) < patience {
		return nil
	}
	return steps
}
