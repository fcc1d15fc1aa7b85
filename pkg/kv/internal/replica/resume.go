package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

// ErrMismatch is New's error when entries are neither in the log nor in the owner's state.
var ErrMismatch = errors.New("cannot continue")

// resume reconciles the log with the owner's state. They are synced separately, so a crash can
// leave either one ahead. It returns the hard state and the entries behind the owner's.
func resume(config Config, log *wal.Log, state wal.State) (*raftpb.HardState, []*raftpb.Entry, error) {
	hard := withCommit(state.Hard, max(state.Hard.GetCommit(), config.Index))
	if config.Term > hard.GetTerm() {
		hard.Term, hard.Vote = &config.Term, nil
	}
	entries := state.Entries
	if len(entries) > 0 {
		first, last := entries[0].GetIndex(), entries[len(entries)-1].GetIndex()
		switch {
		case first > config.Index+1:
			return nil, nil, fmt.Errorf("%w: the log begins with entry %d, but the store ends with %d", ErrMismatch, first, config.Index)
		case last < config.Index, first <= config.Index && entries[config.Index-first].GetTerm() != config.Term:
			// Power failed after a snapshot was installed and before the log it overrules was reset.
			if err := log.Reset(hard); err != nil {
				return nil, nil, err
			}
			entries = nil
		default:
			entries = entries[config.Index+1-first:]
		}
	}
	if last := config.Index + uint64(len(entries)); hard.GetCommit() > last {
		return nil, nil, fmt.Errorf("%w: entry %d was committed, but the store and the log end with %d", ErrMismatch, hard.GetCommit(), last)
	}
	return hard, entries, nil
}

func withCommit(hard *raftpb.HardState, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: &commit}
}
