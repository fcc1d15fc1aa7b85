package succession

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A CommandJournal is the record of a command's progress: what a repeated command cannot tell from the cluster's state. It is written
// BEFORE the step that it is about, and only if no other command has written it since it was read.
type CommandJournal struct {
	// Key is its place in the store, and Revision is the store's at its last write. Revision is 0 if it is not stored.
	Key      string `json:"-"`
	Revision int64  `json:"-"`

	// These are for Replace, which deletes the journal at its end.

	Machine string `json:"machine,omitempty"` // the ID of the old node
	New     string `json:"new,omitempty"`
	// Moves are those of the applications that were stopped for each other, and have not all started again.
	Moves [][]Move `json:"moves,omitempty"`
	// Replicas is the cluster's setting from before New was promoted, or 0.
	Replicas int  `json:"replicas,omitempty"`
	DNS      Wait `json:"dns,omitzero"`

	// These are for ReplaceLost.

	// Lost outlasts the node's own record, with its labels.
	Lost registry.Node `json:"node,omitzero"`
	// IsDone says that a command has tried every application.
	IsDone bool `json:"done,omitempty"`

	// These are for Restore. Until the new cluster has a store, the journal is JournalFile on its first node.

	savedcluster.Recovery        // which the nodes read too
	As                    string `json:"as,omitempty"` // see RestoreRequest
	// CA is only in that file. It is the fingerprint of the new cluster's, because a node may leave that and start another.
	CA string `json:"ca,omitempty"`
}

// JournalFile is on a node from before Restore starts a cluster there until all is back.
const JournalFile = "/var/lib/corebox/install-restore"

// JournalKey takes the name of the old node, which Restore does not have.
func (c Command) JournalKey(old string) string {
	switch c {
	case Replace:
		return layout.Replacements + old
	case ReplaceLost:
		return layout.LostNodes + old
	}
	return layout.Recovery
}

// For returns the journal of the replacement of a host. It drops the journal of a former node with the same name.
// Applications that are on their way keep their destination.
func (j CommandJournal) For(machine, successor string) CommandJournal {
	if j.Machine != machine {
		j = CommandJournal{Key: j.Key, Revision: j.Revision, Machine: machine}
	}
	if len(j.Moves) == 0 {
		j.New = successor
	}
	return j
}

// IsPending reports whether a recovery has yet to bring a group back.
func (j CommandJournal) IsPending(group string) bool { return slices.Contains(j.Pending, group) }

// EndPending is for a group that is back, or that the owner has given up.
func (j *CommandJournal) EndPending(group string) {
	j.Pending = slices.DeleteFunc(slices.Clone(j.Pending), func(name string) bool { return name == group })
}
