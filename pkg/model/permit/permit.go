// Package permit says whether a node, or a project's services on it, may go out of service now. Whatever disrupts a node asks
// Facts.Ask: a turn of a rollout, a reboot, and an upgrade of Kubernetes. The package does no I/O.
// See docs/adr/0260-one-permit.md.
package permit

import (
	"fmt"
	"slices"
	"time"
)

// LongWait is how long something may wait for its permit before that is a problem.
const LongWait = 30 * time.Minute

// A Disruption takes a node out of service, or a part of it.
type Disruption struct {
	Node string
	// Project names the only services that go out. It is empty if anything on the node may.
	Project string
	// DataNodes have data of the project, which its new version may be migrating.
	DataNodes []string
	// What names it for those who have to wait, as in "the reboot of node1".
	What string
	// IsTrial says that the node undoes it if it fails. It waits for other disruptions, but not for a member that is only down.
	IsTrial bool
	// IsRepair says that it reverts or repairs something. It may take the last working instance of a service.
	IsRepair bool
	// IsEnding says that the node is back from it, and that its services are still starting.
	IsEnding bool
}

// interrupts reports whether a disruption of a whole node would cut another short.
func (d Disruption) interrupts(other Disruption) bool {
	return d.Project == "" && (d.Node == other.Node || slices.Contains(other.DataNodes, d.Node))
}

// A Health is the state of a pool's member.
type Health int

// The states.
const (
	Broken  Health = iota
	Drained        // it would work, but is about to be disrupted
	Working
)

// A Pool is nodes of which some must keep working: the voters of the store, or those with the instances of a service.
type Pool struct {
	Name     string // of the service
	Project  string // that has the service, if that is known
	IsQuorum bool
	Members  map[string]Health // by node
}

func (p Pool) String() string {
	if p.IsQuorum {
		return "the quorum of the store"
	}
	return "the last working instance of " + p.Name
}

func (p Pool) isTouchedBy(d Disruption) bool {
	_, isMember := p.Members[d.Node]
	mayBeOfProject := !p.IsQuorum && (p.Project == "" || p.Project == d.Project)
	return isMember && (d.Project == "" || mayBeOfProject)
}

// survivesWithout reports whether enough members work besides those that are out.
func (p Pool) survivesWithout(out map[string]bool) bool {
	needed := 1
	if p.IsQuorum {
		needed = len(p.Members)/2 + 1
	}
	for node, health := range p.Members {
		if health == Working && !out[node] {
			needed--
		}
		if needed == 0 {
			return true
		}
	}
	return false
}

// Facts are all that a permit depends on. The zero value permits everything.
type Facts struct {
	Pools    []Pool
	UnderWay []Disruption
}

// With returns the facts after further disruptions have begun.
func (f Facts) With(begun ...Disruption) Facts {
	f.UnderWay = slices.Concat(f.UnderWay, begun)
	return f
}

// A Refusal says why a disruption has to wait. Every role may read it.
type Refusal struct {
	// Reason follows "waits", as in "for the reboot of node1".
	Reason string `json:"reason"`
	// Passes says that it waits only for another disruption, which ends by itself.
	Passes bool `json:"passes,omitempty"`
}

func (r *Refusal) Error() string { return "waits " + r.Reason }

// Ask returns nil if a disruption may begin now. The disruption is not among f.UnderWay.
func (f Facts) Ask(d Disruption) *Refusal {
	for _, other := range f.UnderWay {
		if !other.IsEnding && (d.interrupts(other) || other.interrupts(d)) {
			return &Refusal{Reason: "for " + other.What, Passes: true}
		}
	}
	for _, p := range f.Pools {
		if refusal := f.askPool(p, d); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (f Facts) askPool(p Pool, d Disruption) *Refusal {
	isAlone := len(p.Members) < 2 // no waiting would spare it
	if !p.isTouchedBy(d) || isAlone || d.IsRepair && !p.IsQuorum {
		return nil
	}
	out, awaited := map[string]bool{d.Node: true}, ""
	for _, other := range f.UnderWay {
		isOfAnotherProject := d.Project != "" && other.Project != "" && d.Project != other.Project
		if other.Node != d.Node && p.isTouchedBy(other) && !isOfAnotherProject {
			out[other.Node], awaited = true, other.What
		}
	}
	// The pool loses nothing with a member that is broken. But a voter may have recovered since it has last reported.
	isFix := p.Members[d.Node] == Broken && (!p.IsQuorum || awaited == "")
	switch {
	case isFix, p.survivesWithout(out):
		return nil
	case awaited != "":
		return &Refusal{Reason: fmt.Sprintf("for %s, to keep %v", awaited, p), Passes: true}
	case d.IsTrial:
		return nil
	}
	return &Refusal{Reason: fmt.Sprintf("because its reboot would take down %v", p)}
}
