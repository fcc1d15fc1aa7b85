package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// HasOutput says whether Next has anything to do.
func (r *Replica) HasOutput() bool {
	r.advance()
	return r.raw.HasReady()
}

// Next makes durable what has to be, lets the owner send messages as soon as they may go
// out, and returns the rest. The owner applies Output.Committed BEFORE it calls HasOutput, Next
// or Stored. An error is final: the member must stop and start again.
func (r *Replica) Next(owner Owner) (Output, error) {
	r.advance()
	ready := r.raw.Ready()
	// A leader need not have an entry on its own disk before it offers it to others
	// (Ongaro, Consensus: Bridging Theory and Practice, 10.2.1). Its term and vote are
	// there: it synced them before it asked for votes.
	leader := r.Leads()
	if leader {
		owner.Send(ready.Messages)
	}
	out := Output{Committed: ready.CommittedEntries, Reads: ready.ReadStates, Soft: ready.SoftState, Hard: ready.HardState}
	if err := r.persist(owner, &ready); err != nil {
		return out, err
	}
	if !leader {
		owner.Send(ready.Messages)
	}
	r.applying = &ready
	return out, nil
}

func (r *Replica) persist(owner Owner, ready *raft.Ready) error {
	if ready.HardState != nil {
		r.hard = ready.HardState
	}
	if !raft.IsEmptySnap(ready.Snapshot) {
		if err := owner.Install(ready.Snapshot.Metadata); err != nil {
			return err
		}
		// The commit index may cover entries behind the snapshot, which are not on disk yet.
		if err := r.log.Reset(withCommit(r.hard, ready.Snapshot.Metadata.GetIndex())); err != nil {
			return err
		}
		r.memory.drop()
		if err := r.memory.ApplySnapshot(ready.Snapshot); err != nil {
			return fmt.Errorf("cannot apply a snapshot: %w", err)
		}
	}
	// The commit index decides which configuration a member restarts with. One that is two
	// changes old has a quorum of its own, so the index is synced BEFORE a change is applied.
	// Otherwise it can wait for the next write.
	if ready.MustSync || slices.ContainsFunc(ready.CommittedEntries, changesMembers) {
		if err := r.log.Append(r.hard, ready.Entries); err != nil {
			return err
		}
	}
	if err := r.memory.Append(ready.Entries); err != nil {
		return fmt.Errorf("cannot append to the log: %w", err)
	}
	for _, e := range ready.Entries {
		r.bytes += len(e.Data)
	}
	return nil
}

func changesMembers(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal }

// advance tells raft that the last output is applied. That has to come AFTER ApplyMembers: it
// is when raft leaves a joint configuration and admits the next change.
func (r *Replica) advance() {
	ready := r.applying
	if ready == nil {
		return
	}
	r.applying = nil
	r.raw.Advance(*ready)
	if n := len(ready.CommittedEntries); n > 0 {
		r.appliedTerm = ready.CommittedEntries[n-1].GetTerm()
	}
	reads := r.reads
	r.reads = nil
	for _, m := range reads {
		_ = r.Step(m) // only proposals fail
	}
}
