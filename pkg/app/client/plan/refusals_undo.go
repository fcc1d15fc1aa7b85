package plan

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Restores are the restores in an application's history that were not reverted, oldest first.
type Restores []rollout.Revision

// ToUndo returns the restore with a number, or the last for 0.
func (all Restores) ToUndo(words advice.Words, name string, number int) (rollout.Revision, error) {
	named, exists := rollout.Group{Revisions: all}.Find(number)
	switch {
	case number != 0 && !exists:
		const format = "revision %d of %s is no restore, was reverted, or has left the history; see %s"
		return named, fmt.Errorf(format, number, words.Subject(name), words.Quote("history", name))
	case number != 0:
		return named, nil
	case len(all) == 0:
		return named, fmt.Errorf("the history of %s has no restore to undo", words.Subject(name))
	}
	return all[len(all)-1], nil
}

// OriginOfUndo is in the note of the revision that undoes a restore. No release stores that link in a project.Cause.
func OriginOfUndo(restore rollout.Revision) string {
	return fmt.Sprint("before revision ", restore.Number)
}

// CheckDisplaced refuses to undo a restore that has displaced nothing, or whose displaced data an undo has taken back into use.
func (all Restores) CheckDisplaced(restore, displaced rollout.Revision) error {
	if displaced.Digest == "" {
		return fmt.Errorf("the history has nothing that the restore of revision %d has displaced", restore.Number)
	}
	for _, later := range all {
		if later.Number > restore.Number && strings.Contains(later.Note, OriginOfUndo(restore)+",") {
			return fmt.Errorf("revision %d has already brought back what revision %d had displaced; if a later restore has displaced that data again, undo that one", later.Number, restore.Number)
		}
	}
	return nil
}

// A Recall brings back the data of one service that a restore has displaced.
type Recall struct {
	Application, Service string
	Restore              int // its revision
	// Before, After and Now are the nodes of the service's data, before the restore, after it, and at present.
	Before, After, Now project.DataNode
	// IsLost is about the node Before. WasBack says that a later revision has had the service there.
	IsLost, WasBack bool
	IsRemoved       bool // the service, since the restore
}

// Check refuses unless the displaced data is certain to be where it was.
func (r Recall) Check(words advice.Words) error {
	hasMoved := r.Before != r.After
	switch {
	case r.IsRemoved:
		return fmt.Errorf("service %s has been removed since the restore; deploy it again first", r.Service)
	case r.Before == project.DataNode{}:
		return fmt.Errorf("service %s had no data before the restore", r.Service)
	case r.IsLost:
		return fmt.Errorf("the earlier data of service %s is on %s, which is down or gone", r.Service, r.Before.Node)
	case r.Now != r.After:
		return fmt.Errorf("service %s has left %s since the restore; move it back first", r.Service, r.After.Node)
	case hasMoved && r.WasBack:
		return fmt.Errorf("service %s has been on %s again since the restore, which has set its earlier data aside there; %s lists that copy", r.Service, r.Before.Node, words.Quote("leftovers", r.Application))
	}
	return nil
}
