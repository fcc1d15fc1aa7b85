package project

import (
	"slices"
	"strings"
)

// Bars has a Bar for each group that has displaced something on a node while it was down.
type Bars map[string]Bar

// A Bar names the services that a node must not put to use, until a turn has stopped them.
type Bar struct {
	Held string `json:"held"` // the documents that the node may have, separated by spaces
	Stop string `json:"stop"` // results of StopAllBut, separated by spaces
}

// Covers reports whether the bar is for a service of an assignment.
func (b Bar) Covers(a Assignment, s Assigned) bool {
	return b.IsAbout(a.Document) && b.Stops(s.DefinitionID)
}

// IsAbout reports whether the bar holds for a node that has this document.
func (b Bar) IsAbout(document string) bool {
	return slices.Contains(strings.Split(b.Held, " "), document)
}

// Stops reports whether the bar is for the service with this definition.
func (b Bar) Stops(definitionID string) bool {
	return slices.ContainsFunc(strings.Fields(b.Stop), func(ref string) bool { return !ParseAssignmentRef(ref).Keeps(definitionID) })
}
