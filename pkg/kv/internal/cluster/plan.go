package cluster

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A Health is what the leader sees of a member.
type Health struct {
	Current bool          // it has nearly all of the log
	Leads   bool          // it is the leader itself
	Away    time.Duration // since it was last heard of; 0 for one that is there
}

// A Policy is how many members vote. The others hold the same data, serve reads and watches,
// and take a voter's place.
type Policy struct {
	Voters int           // an odd number; 0 leaves the choice to people
	Away   time.Duration // after which a voter is replaced by a learner
}

// Plan returns the next change that the members need, or nothing: all steps go together. It
// only ever asks for what the healthy voters can decide.
func (c *Cluster) Plan(p Policy, health map[uint64]Health) []Step {
	ready := func(m *etcdserverpb.Member) bool {
		return m.IsLearner && health[m.ID].Current && health[m.ID].Away == 0
	}
	var candidates []uint64
	for _, m := range c.Members {
		if ready(m) && slices.Contains(c.Returning, m.ID) {
			return []Step{promote(m.ID)}
		}
		if ready(m) {
			candidates = append(candidates, m.ID)
		}
	}
	if p.Voters == 0 {
		return nil
	}
	voters := c.Voters()
	if extra := len(voters) - p.Voters; extra > 0 {
		return demote(voters, extra, health)
	}
	if len(candidates) == 0 {
		return nil
	}
	for _, id := range voters {
		if health[id].Away > p.Away {
			// It keeps its data and, when it is back, its place: as a learner.
			return []Step{promote(candidates[0]), {Verb: Demote, Member: Member{ID: id}}}
		}
	}
	// An even number of voters survives no more losses than one less. So two come at once.
	switch missing := p.Voters - len(voters); {
	case missing > 0 && len(voters)%2 == 0:
		return []Step{promote(candidates[0])}
	case missing > 1 && len(candidates) > 1:
		return []Step{promote(candidates[0]), promote(candidates[1])}
	}
	return nil
}

// demote takes the vote from so many voters: first from those that are away, and not from the
// leader.
func demote(voters []uint64, extra int, health map[uint64]Health) []Step {
	slices.SortStableFunc(voters, func(a, b uint64) int { return cmp.Compare(health[b].Away, health[a].Away) })
	var steps []Step
	for _, id := range voters {
		if len(steps) < extra && !health[id].Leads {
			steps = append(steps, Step{Verb: Demote, Member: Member{ID: id}})
		}
	}
	return steps
}

func promote(id uint64) Step { return Step{Verb: Promote, Member: Member{ID: id}} }
