package project

// An ability is a level in a node's status, which includes the levels below it. Clients go by abilities and not by
// versions, because owners number their own builds.
const (
	// BaseAbility is the level of version.Previous. This release works with no node below it.
	BaseAbility = 9
	// OwnAbility is the level of this release. The coordinator of a node with it responds to requests for permits.
	OwnAbility = 10
)
