package rollout

import "slices"

// This file has the rules for turns that reboot their nodes. Each method changes nothing for a group's config, for which State.reboots is nil.

// A Pool is nodes of which some must keep working: the voters of the store, or those with the instances of a service.
type Pool struct {
	Name    string // what a reboot would take down, in words
	Members []string
	Working []string
	Needed  int
}

// spares reports whether a node may go down while some others are down for their turns.
func (p Pool) spares(node string, others []string) bool {
	if !slices.Contains(p.Members, node) {
		return true
	}
	remaining := 0
	for _, name := range p.Working {
		if name != node && !slices.Contains(others, name) {
			remaining++
		}
	}
	if remaining >= p.Needed {
		return true
	}
	// The pool loses nothing with a member that does not work, and the release may be its cure.
	isAlone := !slices.ContainsFunc(others, func(name string) bool { return slices.Contains(p.Members, name) })
	return isAlone && !slices.Contains(p.Working, node)
}

type reboots struct {
	conditions map[string]Condition
	pools      []Pool
	needed     map[string]string // see Advance
}

func newReboots(hosts []Host, pools []Pool) *reboots {
	r := &reboots{conditions: map[string]Condition{}, pools: pools, needed: map[string]string{}}
	for _, h := range hosts {
		r.conditions[h.Name] = h.Condition
	}
	for _, p := range pools {
		// A member that has a turn is expected back.
		p.Working = slices.DeleteFunc(slices.Clone(p.Members), func(name string) bool {
			return !slices.Contains(p.Working, name) && r.conditions[name] != Changing
		})
		for _, name := range p.Working {
			condition, isHost := r.conditions[name]
			if isHost && condition == Ready && !p.spares(name, nil) {
				r.needed[name] = p.Name
			}
		}
	}
	return r
}

// defers reports whether a node that is up cannot take its turn now. It holds up no other.
func (r *reboots) defers(node string) bool {
	return r != nil && (r.expects(node) || r.conditions[node] == Unable)
}

// expects reports whether a node that is deferred will change by itself.
func (r *reboots) expects(node string) bool {
	return r.conditions[node] == Later || r.conditions[node] == Staged || r.needed[node] != ""
}

// spares reports whether all pools can do without a node and some others.
func (r *reboots) spares(node string, others []string) bool {
	if r == nil || r.conditions[node] == Slow {
		return true
	}
	return !slices.ContainsFunc(r.pools, func(p Pool) bool { return !p.spares(node, others) })
}

// fits reports whether a node can join a batch whose nodes change at once. Canaries keep their number, and wait for each other instead.
func (r *reboots) fits(node string, b Batch, s Strategy) bool {
	return b.IsCanary || s.Batch.Number == 0 || len(b.Nodes) == 0 || r.spares(node, b.Nodes)
}

// isSlow reports whether a node would prove nothing as a canary for a long time.
func (r *reboots) isSlow(node string) bool { return r != nil && r.conditions[node] == Slow }

// awaitsCanary reports whether a canary has yet to reboot. No other node takes its place, because that would spread the release untried.
func (r *reboots) awaitsCanary(b Batch) bool {
	return r != nil && b.IsCanary && slices.ContainsFunc(b.Nodes, func(name string) bool { return r.conditions[name] == Staged })
}

// awaitsMore reports whether a rollout is not over, although no node can change now.
func (r *reboots) awaitsMore(status Status) bool {
	return r != nil && slices.ContainsFunc(status.With(Deferred), r.expects)
}

// reopened returns the rollout of a release that was over, once a node has returned or joined. So that node's failure still halts it.
func (s State) reopened(group string) (Rollout, bool) {
	r := s.Rollouts[group]
	if s.reboots == nil || r.Phase != Done && r.Phase != Reverted || !s.Status(group).Busy() {
		return r, false
	}
	if r.Phase == Done {
		r.Phase = Rolling
	} else {
		r.Phase = Reverting
	}
	return r, true
}

// closed returns the batch of a rollout that is done. A release remembers that it has had its canaries.
func (r *reboots) closed(b Batch) Batch {
	if r == nil {
		return Batch{}
	}
	return Batch{Number: b.Number}
}

func namesOf(nodes []Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}
