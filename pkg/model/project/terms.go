package project

import (
	"slices"
	"time"
)

// Terms limit the turns of one rollout to what its operator has been shown. They are stored beside the revision, because
// they are no part of its document, and a replica refuses a deployer's revision with a key that it does not know.
type Terms struct {
	Revision int    `json:"revision"`
	Document string `json:"document"`
	// Agreed has, for each node whose plan was shown, the services that may take a step that cannot be undone.
	Agreed map[string][]string `json:"agreed,omitempty"`
	// MayChangeData says that the rollout runs a migration or another image on some node, or brings other data.
	MayChangeData bool `json:"mayChangeData,omitempty"`
	// Returning are the services that go back to the stable revision's image from the image of a revision which was never
	// done. Like a revert, that is no request to downgrade their data.
	Returning []string `json:"returning,omitempty"`
	// Transaction is set if the rollout is one.
	Transaction Transaction `json:"transaction,omitzero"`
	// Causes has the causes of the revisions in the history, by number.
	Causes map[int]Cause `json:"causes,omitempty"`
}

// A Cause says which command has stored a revision, for the commands that take it back.
type Cause struct {
	Verb     string   `json:"verb"`
	Services []string `json:"services,omitempty"` // that it has restored, or given new images
	// Displaced is the revision that was in effect before a restore, or 0.
	Displaced int `json:"displaced,omitempty"`
	// Target is the revision that a rollback goes back to.
	Target int `json:"target,omitempty"`
	// CopyOf is the application whose data a restore has copied. Later revisions inherit it, until a removal.
	CopyOf string `json:"copyOf,omitempty"`
	// Sources has the ID of the snapshot that each restored service got.
	Sources map[string]string `json:"sources,omitempty"`
	// Snapshot is the ID of a snapshot that was taken just before the revision, at the time SavedAt.
	Snapshot string    `json:"snapshot,omitempty"`
	SavedAt  time.Time `json:"savedAt,omitzero"`
	// Saved names the services that were backed up then, unless all services that have backups were.
	Saved []string `json:"saved,omitempty"`
}

// Limits are the Terms for one service on one node.
type Limits struct {
	MustBeReversible bool `json:"mustBeReversible,omitempty"`
	IsReturning      bool `json:"isReturning,omitempty"`
	MayChangeData    bool `json:"mayChangeData,omitempty"`
	// Transaction is the same for all services.
	Transaction Transaction `json:"transaction,omitzero"`
}

// For returns no limit on the steps of a node that could not be asked.
func (t Terms) For(node, service string) Limits {
	agreed, wasShown := t.Agreed[node]
	if t.Transaction.Node != node {
		t.Transaction = Transaction{}
	}
	return Limits{
		Transaction:      t.Transaction,
		MustBeReversible: wasShown && !slices.Contains(agreed, service),
		IsReturning:      slices.Contains(t.Returning, service),
		MayChangeData:    t.MayChangeData,
	}
}
