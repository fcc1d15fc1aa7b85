package project

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// A migration is a service with Once. It runs once for each document, unless that skips it, as the document of a move does.

// SkipMigrations comes AFTER SetConsents, which removes the marks of earlier revisions. It ignores other services' names.
func (m *Manifest) SkipMigrations(names []string) {
	for _, e := range m.Services {
		if e.Once && slices.Contains(names, e.Name) {
			m.DataNodes[m.skipKey(e)] = DataNode{}
		}
	}
}

// Skips reports whether SkipMigrations has named a service.
func (m Manifest) Skips(e Entry) bool {
	_, isMarked := m.DataNodes[m.skipKey(e)]
	return isMarked
}

// skipKey depends on all definitions, because release 0.4.0 copies the key into later revisions.
func (m Manifest) skipKey(e Entry) string {
	sum := sha256.New()
	for _, other := range m.Services {
		sum.Write([]byte(other.DefinitionID))
	}
	return fmt.Sprintf("%sskip=%s/%.8x", consentPrefix, e.Name, sum.Sum(nil))
}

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
