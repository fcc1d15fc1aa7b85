// Package lock grants nodes their turn to reboot: a semaphore stored in kvd, or a FleetLock
// server. Semaphore holds the rules and does no I/O. Package agent is the only caller.
package lock

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// A Refusal is the reason why it is not this node's turn. It is no fault.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// A Holder is a node that is rebooting, or an operator who holds back a group. It has no
// lease: a node that does not come back must keep the next one from going.
type Holder struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"` // hostname
	Group    string    `json:"group"`
	Member   uint64    `json:"member,string,omitempty"` // of the store on that node, if it has one
	Node     string    `json:"node,omitempty"`          // its name in the cluster, if it is in one
	Version  string    `json:"version,omitempty"`
	Operator bool      `json:"operator,omitempty"`
	Since    time.Time `json:"since"`
	// IsUnasked says that the update has come from a channel, and neither an operator nor a recall hurries it.
	IsUnasked bool `json:"-"`
}

// A Halt stops the rollout of a version that failed on a node.
type Halt struct {
	Version string `json:"version"`
	Node    string `json:"node"`
	Reason  string `json:"reason"`
}

// A Member is one of the store's cluster.
type Member struct {
	ID             uint64
	Name           string
	Voter, Healthy bool
}

// A Semaphore covers all groups, because they share one quorum.
type Semaphore struct {
	Format  int            `json:"format"`
	Max     map[string]int `json:"max,omitempty"` // concurrent reboots by group; 1 if absent
	Holders []Holder       `json:"holders,omitempty"`
	Halts   []Halt         `json:"halts,omitempty"`
	// Permits have a key of their own, which nodes cannot write.
	Permits layout.Permits `json:"-"`
}

const maxHalts = 32

// Acquire adds h to the holders, or returns a Refusal. A holder may ask again, and is then checked against
// halts and quorum again, and keeps its entry. A node with a permit does not wait for its batch, and its rollout has judged the failures of others.
func (s *Semaphore) Acquire(h Holder, members []Member) error {
	s.DropDeparted(members)
	hasPermit := s.permits(h)
	if s.Permits.AreRequired && h.IsUnasked && !hasPermit {
		return errcode.AwaitsPermit.Mark(Refusal("the cluster's rollout has not come to this node yet; see 'nodectl upgrade --status'"))
	}
	if i := slices.IndexFunc(s.Halts, func(halt Halt) bool { return halt.Version == h.Version }); i >= 0 && !hasPermit {
		return errcode.Halted.Mark(Refusal(fmt.Sprintf("the rollout of %s is halted because it failed on %s: %s; 'updatectl unlock --resume' continues it", h.Version, s.Halts[i].Node, s.Halts[i].Reason)))
	}
	others := slices.DeleteFunc(slices.Clone(s.Holders), func(o Holder) bool { return o.ID == h.ID && !o.Operator })
	var names []string
	for _, o := range others {
		if o.Group != h.Group {
			continue
		}
		if o.Operator {
			return Refusal(fmt.Sprintf("an operator on %s locked reboots; 'updatectl unlock %[1]s' allows them", o.Name))
		}
		_, isOfBatch := s.Permits.Versions[o.ID]
		if hasPermit && (isOfBatch || slices.Contains(s.Permits.Failed, o.ID)) {
			continue
		}
		names = append(names, o.Name)
	}
	if len(names) >= cmp.Or(s.Max[h.Group], 1) {
		return Refusal("the reboot lock is held by " + strings.Join(names, ", "))
	}
	holders := append(others, h)
	if err := quorumSurvives(h, holders, members); err != nil {
		return err
	}
	if !slices.ContainsFunc(s.Holders, h.repeats) {
		s.Holders = holders
	}
	return nil
}

// repeats reports whether a request is for what a holder has already.
func (h Holder) repeats(held Holder) bool {
	return held.ID == h.ID && !held.Operator && held.Group == h.Group && held.Member == h.Member && held.Version == h.Version
}

// heldMembers returns the members of the store whose nodes hold the lock.
func (s *Semaphore) heldMembers() (ids []uint64) {
	for _, h := range s.Holders {
		if h.Member != 0 {
			ids = append(ids, h.Member)
		}
	}
	return ids
}

func (s *Semaphore) drop(former []Holder) {
	s.Holders = slices.DeleteFunc(s.Holders, func(h Holder) bool {
		return slices.ContainsFunc(former, func(f Holder) bool { return f.ID == h.ID && f.Node == h.Node })
	})
}

func (s *Semaphore) permits(h Holder) bool {
	version, isOfBatch := s.Permits.Versions[h.ID]
	return isOfBatch && version == h.Version
}

func quorumSurvives(h Holder, holders []Holder, members []Member) error {
	voters, remaining := permit.Pool{IsQuorum: true, Members: map[string]permit.Health{}}, 0
	for _, m := range members {
		holds := slices.ContainsFunc(holders, func(o Holder) bool { return o.Member == m.ID && !o.Operator })
		switch id := fmt.Sprint(m.ID); {
		case !m.Voter:
		case m.ID == h.Member: // nobody has probed it
			voters.Members[id] = permit.Working
		case m.Healthy && !holds:
			voters.Members[id] = permit.Working
			remaining++
		default:
			voters.Members[id] = permit.Broken
		}
	}
	facts := permit.Facts{Pools: []permit.Pool{voters}}
	if facts.Ask(permit.Disruption{Node: fmt.Sprint(h.Member)}) != nil {
		return Refusal(fmt.Sprintf("a reboot would break kvd's quorum: only %d of %d voters would remain", remaining, len(voters.Members)))
	}
	return nil
}

// DropDeparted releases the lock of every node that was removed from the cluster.
func (s *Semaphore) DropDeparted(members []Member) {
	s.Holders = slices.DeleteFunc(s.Holders, func(h Holder) bool {
		return h.Member != 0 && !slices.ContainsFunc(members, func(m Member) bool { return m.ID == h.Member })
	})
}

// Oldest returns the node that has been rebooting for longest. Operators' locks do not count.
func (s *Semaphore) Oldest() (Holder, bool) {
	nodes := slices.DeleteFunc(slices.Clone(s.Holders), func(h Holder) bool { return h.Operator })
	if len(nodes) == 0 {
		return Holder{}, false
	}
	return slices.MinFunc(nodes, func(a, b Holder) int { return a.Since.Compare(b.Since) }), true
}

// Release ends a node's turn, and records the halt if there is one.
func (s *Semaphore) Release(id string, halt *Halt) {
	s.Holders = slices.DeleteFunc(s.Holders, func(h Holder) bool { return h.ID == id && !h.Operator })
	if halt != nil && !slices.Contains(s.Halts, *halt) {
		s.Halts = append(s.Halts[max(0, len(s.Halts)+1-maxHalts):], *halt)
	}
}

// Block keeps the group of h from rebooting until Evict.
func (s *Semaphore) Block(h Holder) {
	h.Operator = true
	s.Holders = append(slices.DeleteFunc(s.Holders, func(o Holder) bool { return o.ID == h.ID && o.Operator && o.Group == h.Group }), h)
}

// Evict removes what a node holds, given its ID or an unambiguous hostname.
func (s *Semaphore) Evict(node string) error {
	id := ""
	for _, h := range s.Holders {
		if h.ID != node && h.Name != node {
			continue
		}
		if id != "" && id != h.ID {
			return fmt.Errorf("cannot unlock %s: several holders have that name; use an ID from 'updatectl lock --show'", node)
		}
		id = h.ID
	}
	if id == "" {
		return fmt.Errorf("cannot unlock %s: it does not hold the lock; see 'updatectl lock --show'", node)
	}
	s.Holders = slices.DeleteFunc(s.Holders, func(h Holder) bool { return h.ID == id })
	return nil
}
