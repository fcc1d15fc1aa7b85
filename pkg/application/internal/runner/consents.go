package runner

import (
	"encoding/json"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// consentsFile has the revisions whose consents the node has seen.
const consentsFile = "consents.json"

type seenConsents struct {
	Document string `json:"document"` // the last that the node has run
	Open     []int  `json:"open"`     // those that came with it
	Spent    []int  `json:"spent"`
}

// dropSpentConsents ends a consent when the node goes on to another document. It comes again with a
// revert, with new labels, and from a nodectl of release 0.4.0, which copies it into later revisions.
func dropSpentConsents(l project.Local, document string, services []service, m mode) error {
	var seen seenConsents
	text, _ := os.ReadFile(l.Path(consentsFile)) // it is missing until the first consent
	_ = json.Unmarshal(text, &seen)
	if seen.Document != document {
		seen = seenConsents{Document: document, Spent: slices.Concat(seen.Spent, seen.Open)}
	}
	for i, s := range services {
		switch revision := s.consent.Revision; {
		case !m.trial, revision == 0, slices.Contains(seen.Spent, revision):
			services[i].consent = project.Consent{}
		case !slices.Contains(seen.Open, revision):
			seen.Open = append(seen.Open, revision)
		}
	}
	if len(seen.Open)+len(seen.Spent) == 0 {
		return nil
	}
	if err := writeIfChanged(l.Path(consentsFile), encode(seen)); err != nil && m.trial { // a full disk must not prevent a revert
		return err
	}
	return nil
}
