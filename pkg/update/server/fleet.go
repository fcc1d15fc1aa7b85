package server

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

// An event is a line of the history: a node's report, a halt or an administrator's change.
type event struct {
	Time    time.Time `json:"time"`
	Kind    string    `json:"kind"`
	Group   string    `json:"group"`
	Node    string    `json:"node,omitempty"`
	Alias   string    `json:"alias,omitempty"`
	Version string    `json:"version,omitempty"`
	Reason  string    `json:"reason,omitempty"`
}

// changes is what differs between memory and the store.
type changes struct {
	groups, nodes map[string]bool
	events        []event
	samples       []sample
}

func newChanges() changes { return changes{groups: map[string]bool{}, nodes: map[string]bool{}} }

// flush stores the changes, or keeps them for the next attempt.
func (s *Server) flush() error {
	s.flushing.Lock()
	defer s.flushing.Unlock()
	taken, b := s.takeChanges()
	if len(b.groups)+len(b.nodes)+len(b.events)+len(b.samples) == 0 {
		return nil
	}
	err := s.store.write(b)
	if err == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.Copy(s.unsaved.groups, taken.groups)
	maps.Copy(s.unsaved.nodes, taken.nodes)
	s.unsaved.events = slices.Concat(taken.events, s.unsaved.events)
	s.unsaved.events = s.unsaved.events[max(0, len(s.unsaved.events)-maxEvents):]
	return fmt.Errorf("cannot store the state: %w", err)
}

func (s *Server) takeChanges() (changes, batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.unsaved
	s.unsaved = newChanges()
	b := batch{map[string]*policy.Group{}, map[string]*policy.Node{}, taken.events, taken.samples}
	for name := range taken.groups {
		b.groups[name] = s.groups[name].Clone()
	}
	for id := range taken.nodes {
		b.nodes[id] = nil
		if s.nodes[id] != nil {
			b.nodes[id] = new(*s.nodes[id])
		}
	}
	return taken, b
}

// note adds to the history. The caller holds mu.
func (s *Server) note(e event) {
	e.Time = s.now()
	if len(s.unsaved.events) < maxEvents {
		s.unsaved.events = append(s.unsaved.events, e)
	}
	if e.Node == "" {
		s.config.Log.WithFields(logrus.Fields{"group": e.Group, "detail": e.Reason}).Info("group " + e.Kind)
	}
}

// record applies a node's event, and says whether it changed the group. The caller holds mu.
func (s *Server) record(g *policy.Group, n *policy.Node, e omaha.Event) (counted bool) {
	failures, halted := g.Failures[n.Offered], g.Halted(n.Offered)
	if !g.Record(n, e) {
		return false
	}
	s.unsaved.nodes[n.ID] = true
	s.note(event{Kind: string(n.State), Group: g.Name, Node: n.ID, Alias: n.Alias, Version: n.Target, Reason: e.Reason})
	if g.Failures[n.Offered] == failures {
		return false
	}
	s.unsaved.groups[g.Name] = true
	if !halted && g.Halted(n.Offered) {
		s.note(event{Kind: "halted", Group: g.Name, Version: n.Offered, Reason: fmt.Sprintf("%s failed on %d of its nodes", n.Offered, g.Failures[n.Offered])})
	}
	return true
}

// forget removes a node. The caller holds mu.
func (s *Server) forget(id string) {
	delete(s.nodes, id)
	s.unsaved.nodes[id] = true
}

// sweep does what the passing of time requires.
func (s *Server) sweep() {
	published, _ := s.repository.current()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	for id, n := range s.nodes {
		if g := s.groups[n.Group]; now.Sub(n.LastSeen) > retention {
			s.forget(id)
		} else if g.Lost(n, s.started, now) {
			s.record(g, n, omaha.Event{Kind: omaha.Failed, Version: n.Target, Reason: "no contact for " + g.Timeout + " after it installed the update"})
		}
	}
	if due := now.Truncate(sampleInterval); !due.Equal(s.sampled) {
		s.sampled = due
		s.unsaved.samples = append(s.unsaved.samples, s.sample(published.Manifest))
	}
}

func (s *Server) now() time.Time { return s.config.Now().UTC().Truncate(time.Second) }
