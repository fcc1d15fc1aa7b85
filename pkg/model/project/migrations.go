package project

import (
	"slices"
	"strings"
)

// A migration is a service with Once. It runs once for each document, unless that skips it, as the document of a move does.

// Owes reports whether a node with this assignment has yet to run a migration for a document. The node runs a skipped migration
// only if it has never had that migration, and needs what the migration leaves for the services beside it.
func (a Assignment) Owes(s Service, document string, isSkipped bool, beside []Service) bool {
	at := slices.IndexFunc(a.Services, func(old Assigned) bool { return old.Name == s.Name })
	if at >= 0 {
		return !isSkipped && a.Services[at].Ran != document
	}
	return !isSkipped || s.PerNode || slices.ContainsFunc(beside, s.lendsVolumesTo)
}

func (s Service) lendsVolumesTo(other Service) bool {
	return slices.ContainsFunc(other.VolumesFrom(), func(lender string) bool { return strings.HasPrefix(lender+":", s.Name+":") })
}
