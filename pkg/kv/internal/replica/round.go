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
	return r.unwritten != nil || r.raw.HasReady()
}

// Next makes durable what has to be, lets the owner send messages as soon as they may go
// out, and returns the rest. The owner applies Output.Committed BEFORE it calls HasOutput, Next
// or Stored, and it calls Next until HasOutput is false BEFORE it steps another member's message.
// An error is final: the member must stop and start again.
func (r *Replica) Next(owner Owner) (Output, error) {
	if ready := r.unwritten; ready != nil {
		r.unwritten = nil
		return Output{}, r.finish(owner, ready)
	}
	r.advance()
	ready := r.raw.Ready()
	// A leader need not have an entry on its own disk before it offers it to others
	// (Ongaro, Consensus: Bridging Theory and Practice, 10.2.1). Its term and vote are
	// there: it synced them before it asked for votes.
	if r.Leads() {
		owner.Send(ready.Messages)
		ready.Messages = nil
	}
	out := Output{Committed: ready.CommittedEntries, Reads: ready.ReadStates, Soft: ready.SoftState, Hard: ready.HardState}
	if appliesFirst(&ready, r.hard) {
		r.unwritten = &ready
		return out, nil
	}
	return out, r.finish(owner, &ready)
}

// appliesFirst reports whether a round's committed entries can be applied before its new entries are
// synced. Under load, the commit of one round comes with the entries of the next, and its clients would
// wait for a sync that has nothing of theirs. before is the hard state of the round before.
func appliesFirst(ready *raft.Ready, before *raftpb.HardState) bool {
	committed := ready.CommittedEntries
	if len(committed) == 0 || len(ready.Entries) == 0 || !raft.IsEmptySnap(ready.Snapshot) {
		return false
	}
	areOnDisk := committed[len(committed)-1].GetIndex() < ready.Entries[0].GetIndex()
	changesTermOrVote := ready.HardState != nil && raft.MustSync(ready.HardState, before, 0)
	return areOnDisk && !changesTermOrVote && !slices.ContainsFunc(committed, changesMembers)
}

// finish makes a round durable, and THEN sends the messages that say so.
func (r *Replica) finish(owner Owner, ready *raft.Ready) error {
	if err := r.persist(owner, ready); err != nil {
		return err
	}
	owner.Send(ready.Messages)
	r.applying = ready
	return nil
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
