// Package notify tells a cluster's owner when problems begin and end. It compares the findings of
// package overview with a record of what it has sent, so it has no queue and can miss no event.
// noded runs it on each replica. See docs/adr/0163-notifications.md.
package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	// Excuse is how long a planned reboot or a rollout explains a problem.
	Excuse = 15 * time.Minute
	// maxCalm is the longest time for which a problem has to stay away before its end is reported.
	maxCalm = time.Hour
	// relapseWindow is how soon a problem's return counts as flapping.
	relapseWindow = 2 * maxCalm
)

// A record is what the receiver was told, by the problems' subjects.
type record map[string]told

type told struct {
	Node     string `json:"node,omitempty"`
	Ended    bool   `json:"ended,omitempty"`
	Relapses int    `json:"relapses,omitempty"`
	Stage    int    `json:"stage,omitempty"`
	// Scope may be empty in a stored record. Then anything that the node cannot see keeps the problem open.
	Scope     finding.Scope `json:"scope,omitzero"`
	Service   string        `json:"service,omitempty"`
	Container string        `json:"container,omitempty"`
}

// unheard is the stage of a problem that only an earlier receiver was told of. It is below all others.
const unheard = -1

// forNewReceiver keeps the open problems, so that each is reported again or else gets its end.
func (r record) forNewReceiver() record {
	next := record{}
	for subject, last := range r {
		if !last.Ended {
			last.Stage, last.Relapses = unheard, 0
			next[subject] = last
		}
	}
	return next
}

func (r record) isOpen(subject string) bool {
	last, wasSent := r[subject]
	return wasSent && !last.Ended
}

// A sighting is a finding that is there now.
type sighting struct {
	finding.Finding
	excused bool
}

// A view is one look at the cluster.
type view struct {
	findings     map[string]sighting        // by ID
	down         map[string]bool            // has all nodes
	all          []finding.Finding          // also those that are pending
	deploying    map[string]bool            // the groups whose rollout has no outcome yet
	stable       map[string]int             // the last completed revision of each group
	upgrades     map[string]upgrades.Status // those that have finished, by their names in stable
	lacksReplica bool                       // one is down
}

// news is the content of one message.
type news struct {
	begun   []finding.Finding
	ended   []end
	updates []update
}

type end struct {
	subject    string
	nodeIsGone bool
}

func (n news) isEmpty() bool { return len(n.begun)+len(n.ended)+len(n.updates) == 0 }

// A tracker measures how long problems were seen, by subject. It has no clock, and does no I/O.
type tracker map[string]timing

type timing struct {
	present time.Duration // in all, so that a problem which comes and goes adds up
	excused time.Duration
	absent  time.Duration // since it was last seen
}

// observe adds a view that stands for a span of time.
func (t tracker) observe(v view, sent record, span, delay time.Duration) {
	for subject := range sent {
		if _, isTracked := t[subject]; !isTracked {
			t[subject] = timing{}
		}
	}
	for subject, times := range t {
		if _, isPresent := v.findings[subject]; isPresent {
			continue
		}
		last, wasSent := sent[subject]
		times.absent += span
		isOpen := sent.isOpen(subject)
		if isOpen && (v.isPending(subject) || v.isInDoubt(last)) {
			times.absent = 0
		}
		isKnown := isOpen && last.Stage != unheard
		if times.absent >= delay || isKnown { // a return has to last by itself
			times.present, times.excused = 0, 0
		}
		t[subject] = times
		if !wasSent && times.absent >= delay {
			delete(t, subject)
		}
	}
	for subject, f := range v.findings {
		times := t[subject]
		times.absent = 0
		if f.excused && times.excused < Excuse {
			times.excused += span
		} else {
			times.present += span
		}
		t[subject] = times
	}
}

// due returns what to send now. One cause often has several problems, a little apart, so those
// that have waited for half their time go with one that has waited for all of it.
func (t tracker) due(v view, sent record, delay time.Duration) news {
	var n news
	isDue := false
	for _, subject := range slices.Sorted(maps.Keys(t)) {
		f, isPresent := v.findings[subject]
		last, isOpen := sent[subject], sent.isOpen(subject)
		times := t[subject]
		calm := min(delay<<(2*min(last.Relapses, 5)), maxCalm) // four times as long at each relapse
		isNew := !isOpen || f.Stage > last.Stage
		switch {
		case isPresent && isNew && times.present >= delay/2:
			n.begun = append(n.begun, f.Finding)
			isDue = isDue || times.present >= delay
		case !isPresent && isOpen && times.absent >= calm-delay/2:
			_, isMember := v.down[last.Node]
			n.ended = append(n.ended, end{subject: subject, nodeIsGone: last.Node != "" && !isMember})
			isDue = isDue || times.absent >= calm
		}
	}
	if !isDue {
		return news{}
	}
	return n
}

// after returns the record once the receiver has the news.
func (t tracker) after(sent record, n news) record {
	next := record{}
	for subject, last := range sent {
		last.Ended = last.Ended || slices.ContainsFunc(n.ended, func(e end) bool { return e.subject == subject })
		isForgotten := last.Ended && t[subject].absent > relapseWindow
		if !isForgotten {
			next[subject] = last
		}
	}
	for _, p := range n.begun {
		last := sent[p.ID()]
		now := told{Node: p.Node, Relapses: last.Relapses, Stage: p.Stage, Scope: p.Scope(), Service: p.Service, Container: p.Container}
		if last.Ended {
			now.Relapses++
		}
		next[p.ID()] = now
	}
	return next
}
