package project

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// The labels that placement adds to a node's own labels.
const (
	NameLabel    = labels.Name
	MachineLabel = labels.Machine
	RoleLabel    = labels.Role
)

// Facts returns a node's labels with the labels that placement adds.
func Facts(own labels.Labels, name, machine string, replica bool) labels.Labels {
	return own.WithFacts(name, machine, replica)
}

// A DataNode is the node that has a service's data. The machine ID tells it from a successor of the same name, whose disk is empty.
type DataNode struct {
	Node    string `json:"node"`
	Machine string `json:"machine"`
}

// A Placement says on which of its group's nodes a service runs, and when. Everybody can read it.
type Placement struct {
	Name        string          `json:"name"`
	Constraints labels.Selector `json:"constraints,omitempty"`
	DataNode    DataNode        `json:"home,omitzero"` // if set, it runs nowhere else
	After       []string        `json:"after,omitempty"`
	Once        bool            `json:"once,omitempty"`
	Unknown     codec.Unknown   `json:",embed"`
}

// Matches takes the Facts of a node that the group selects.
func (p Placement) Matches(facts labels.Labels) bool {
	isAllowed := p.DataNode == DataNode{} || p.DataNode == DataNode{facts[NameLabel], facts[MachineLabel]}
	return isAllowed && p.Constraints.Matches(facts)
}

// A Set has bit i for the ith service of a Manifest.
type Set uint64

// Has reports whether the ith service is in the set.
func (s Set) Has(i int) bool { return s&(1<<i) != 0 }

// An AssignmentRef says which services of a document a node runs. A rollout compares these, so other labels mean a turn.
// The zero value is nothing.
type AssignmentRef struct {
	Document string
	Services Set // empty for a document that is no Manifest
	// Partial says that the node's other services stay as they are, until a later turn.
	Partial bool
	// Kept has the IDs of the definitions that stay if the assignment only stops services, shortened and joined by commas.
	Kept string
	// Fetches are the services whose images such an assignment gets first, for a later turn.
	Fetches Set
	// IsDrifted says that the node has a config, and is to apply it again. The other fields are then empty. That is the goal
	// of no rollout, so the node gets a turn like one that catches up. Whatever the outcome, the end of a turn replaces it.
	IsDrifted bool
}

// IsOf reports whether the node has a document or, for "", has none.
func (s AssignmentRef) IsOf(document string) bool { return s.Document == document && !s.IsDrifted }

// shortID is enough of a definition's ID to tell it from the others of its group.
func shortID(id string) string { return id[:min(len(id), 12)] }

// StopAllBut returns the step towards a document that starts nothing, and leaves a node only the
// services with these definitions.
func StopAllBut(document string, definitionIDs []string) AssignmentRef {
	short := lists.Map(definitionIDs, shortID)
	slices.Sort(short)
	return AssignmentRef{Document: document, Partial: true, Kept: strings.Join(slices.Compact(short), ",")}
}

// OnlyStops reports whether the assignment is a result of StopAllBut.
func (s AssignmentRef) OnlyStops() bool { return s.Partial && s.Services == 0 }

// Keeps reports whether a service that the assignment does not have may stay on the node.
func (s AssignmentRef) Keeps(definitionID string) bool {
	if s.OnlyStops() {
		return slices.Contains(strings.Split(s.Kept, ","), shortID(definitionID))
	}
	return s.Partial
}

// IsZero reports whether the node has nothing of the group.
func (s AssignmentRef) IsZero() bool { return s == AssignmentRef{} }

// LeadsTo reports whether an assignment is the goal, or a step towards it.
func (s AssignmentRef) LeadsTo(goal AssignmentRef) bool {
	isStep := s.Partial && s.Document == goal.Document && s.Services&^goal.Services == 0
	return s == goal || isStep
}
