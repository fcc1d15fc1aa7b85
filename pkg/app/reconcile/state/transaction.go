package state

import (
	"maps"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// A Transaction is the record of a project.Transaction. Each Step is stored BEFORE anything relies on it.
//
//	Closing --> Trying --> Passed --> Committed --> no record
//	   |          |          |
//	   |          +----------+--> RollingBack
//	   |                              |
//	   +--------------------------> Returning --> Undone
//
// The trial's confirmation decides between Committed and RollingBack. No client gets in before Committed or Returning, and
// no data goes back after either.
type Transaction struct {
	Step     TransactionStep `json:"step"`
	Revision int             `json:"revision"`
	Document string          `json:"document"`

	Changed []string `json:"changed"` // the services that it gives new containers
	// Resting are the unchanged services that take no connections, such as workers. They stay stopped until the end, because
	// they could fetch work from outside.
	Resting []string `json:"resting,omitempty"`
	// Old has the services of the containers that had run BEFORE it, by the containers' IDs. Those stay until it is committed.
	Old map[string]string `json:"old,omitempty"`
	// Paths are the places of its savepoint.
	Paths []string `json:"paths"`
	// Served has what each service did BEFORE it. The new version has to do the same.
	Served map[string]Served `json:"served,omitempty"`
	// Before is what the record said about the data, until that is back.
	Before *Past `json:"before,omitempty"`
	// HasLeftovers says that the failed version has written something.
	HasLeftovers bool `json:"hasLeftovers,omitempty"`
	// WayBack is known from the step Returning on.
	WayBack WayBack `json:"wayBack,omitzero"`
	// Return is complete at the step Undone.
	Return  Return        `json:"return,omitzero"`
	Unknown codec.Unknown `json:",embed"`
}

// A TransactionStep is how far a Transaction has come. The zero value says that there is none.
type TransactionStep string

// The steps.
const (
	Closing     TransactionStep = "closing"      // only the old version has run, and it may be closed and stopped
	Trying      TransactionStep = "trying"       // the savepoint is complete, and the new version may have written
	Passed      TransactionStep = "passed"       // the new version works, and its trial waits for the confirmation
	Committed   TransactionStep = "committed"    // clients may have written to the new version
	RollingBack TransactionStep = "rolling back" // the data may be partly back, so nothing may start on it
	Returning   TransactionStep = "returning"    // the data is the old version's, and clients may have written to it
	Undone      TransactionStep = "undone"       // it has ended, and its turn must not begin it again
)

// TransactionMark names the mark of the boot in which a transaction has begun. No service has that name.
const TransactionMark = "+transaction"

// Past has the parts of a Record that describe the data, and so go back with it.
type Past struct {
	Data            map[string]Data      `json:"data,omitempty"`
	Runs            map[string]Run       `json:"runs,omitempty"`
	Writers         map[string][]History `json:"writers,omitempty"`
	KeptDefinitions map[string]string    `json:"keptParts,omitempty"`
}

// Activity has the counters of a container since its start.
type Activity struct {
	CPU      time.Duration
	Bytes    uint64 // read from and written to disks
	Received uint64 // from the network
}

// Since returns the difference from earlier counters. A restart resets those, and counts as no activity.
func (a Activity) Since(before Activity) Activity {
	return Activity{max(a.CPU, before.CPU) - before.CPU, max(a.Bytes, before.Bytes) - before.Bytes, max(a.Received, before.Received) - before.Received}
}

// Plus returns the sum of two activities.
func (a Activity) Plus(b Activity) Activity {
	return Activity{a.CPU + b.CPU, a.Bytes + b.Bytes, a.Received + b.Received}
}

// IsOld reports whether a container is of the version that the transaction replaces.
func (t Transaction) IsOld(c *Container) bool { return t.Old[c.ID] != "" }

// IsOpen reports whether the transaction has begun, and has not ended.
func (t Transaction) IsOpen() bool { return t.Step != "" && t.Step != Undone }

// MayGoOn reports whether the transaction can still succeed, and has not yet.
func (t Transaction) MayGoOn() bool { return t.Step == Closing || t.Step == Trying || t.Step == Passed }

// IsOf reports whether a request is for the revision of the transaction.
func (t Transaction) IsOf(r spec.Request) bool {
	return t.Step != "" && t.Document == r.Document && t.Revision == r.Transaction().Revision
}

// Past returns what a transaction has to remember of the record.
func (r Record) Past() *Past {
	r = r.Clone()
	return &Past{r.Data, r.Runs, r.Writers, r.KeptDefinitions}
}

// NoteRollBack follows the return of a transaction's data. A service that only the new version had keeps its places on record.
func (r *Record) NoteRollBack(way WayBack) {
	before := r.Transaction.Before
	maps.Copy(r.Data, before.Data)
	r.Runs, r.Writers, r.KeptDefinitions = cloneMap(before.Runs), cloneMap(before.Writers), cloneMap(before.KeptDefinitions)
	r.Trial.Traces, r.Trial.NewWriters = nil, nil
	r.Unreported = nil // the old containers have their files again
	r.Transaction.Step, r.Transaction.Before, r.Transaction.HasLeftovers = Returning, nil, len(way.Leftovers) > 0
	r.Transaction.WayBack = way
}

// EntranceFacts are the facts that only transactions depend on.
type EntranceFacts struct {
	IsClosed bool // see package entrance
	// HasRebooted says that the record's transaction has begun in an earlier boot.
	HasRebooted bool
	// Servers are the services that listen on some socket. They are known only to the trial of a project.Transaction.
	Servers []string
	// Remote has the locations on network file systems. They are known only to a trial.
	Remote []string
	// Sockets has, by service, the mounts in which it listens on a Unix socket. They are known only to a trial.
	Sockets map[string][]spec.MountedPlace
	// Databases has, by service, the databases outside the application that its containers use. They are known only to a preview.
	Databases map[string][]netip.AddrPort
}
