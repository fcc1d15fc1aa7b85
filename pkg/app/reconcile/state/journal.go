package state

import "github.com/corebox-os/corebox/pkg/app/reconcile/spec"

// An OperationJournal is what the end of a move, a backup or a restore has to do, also after a power cut. Each entry is
// stored BEFORE it is needed.
type OperationJournal struct {
	Staging  []string           `json:"staging,omitempty"`  // directories to delete
	Stopped  []string           `json:"stopped,omitempty"`  // containers to start, in this order
	Swaps    []Swap             `json:"swaps,omitempty"`    // once they are stored, ALL of them are made
	Arrivals []Arrival          `json:"arrivals,omitempty"` // to record with the swaps
	Restores map[string]Restore `json:"restores,omitempty"` // to record with the swaps, by service
	// IsOfTurn says that a trial or a revert has set the hold, so that the next plan may end it.
	IsOfTurn bool `json:"isOfTurn,omitempty"`
}

// A Swap puts staged data in its place, and keeps what is there beside it.
type Swap struct {
	Staged, Path, Aside string
	KeepsEmpty          bool `json:",omitempty"` // an empty directory too, so that it can come back

	// A stored journal has the swap of a mount point as a swap for each entry, and a last swap without Staged.
	Entry   []byte `json:",omitempty"` // the end of the three paths, if it is not UTF-8
	Emptied string `json:",omitempty"` // for the last: the directory that the entries have come from
}

// An Arrival is data that a move or a restore has brought for a revision.
type Arrival struct {
	Service  string
	Place    spec.MountedPlace
	Location string // of Place
	Revision int
	// IsOfProject says that the node which it comes from had only the project's files there.
	IsOfProject bool `json:",omitempty"`
}
