package project

import "slices"

// Bars has a Bar for each group that has displaced something on a node while it was down.
type Bars map[string]Bar

// A Bar names the services that a node must not put to use, until a turn has stopped them.
type Bar struct {
	Held []string        `json:"held"` // the documents that the node may have
	Stop []AssignmentRef `json:"stop"` // results of StopAllBut
}

// Covers reports whether the bar is for a service of an assignment.
func (b Bar) Covers(a Assignment, s Assigned) bool {
	return slices.Contains(b.Held, a.Document) && b.Stops(s.DefinitionID)
}

// Stops reports whether the bar is for the service with this definition.
func (b Bar) Stops(definitionID string) bool {
	return slices.ContainsFunc(b.Stop, func(ref AssignmentRef) bool { return !ref.Keeps(definitionID) })
}
