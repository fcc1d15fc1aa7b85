package lock

import (
	"context"
	"slices"
	"sync"

	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A survey is what a request for the lock has to know besides the semaphore. It takes many requests, so a lost
// compare-and-swap does not repeat it: the nodes of a batch all ask at once.
type survey struct {
	members []Member
	self    uint64
	permits layout.Permits
	former  []Holder // that have left the cluster
	held    []uint64 // see Semaphore.heldMembers
}

// survey comes AFTER the read of the semaphore, so that no holder is newer than the member list.
func (s Store) survey(ctx context.Context, semaphore Semaphore) (_ *survey, err error) {
	v := &survey{held: semaphore.heldMembers()}
	v.members, v.self, err = s.members(ctx)
	if err != nil {
		return nil, err
	}
	v.former, err = s.formerNodes(ctx, semaphore.Holders)
	if err != nil {
		return nil, err
	}
	v.permits, err = s.Permits(ctx)
	return v, err
}

// isValidFor is false once a member of the store has taken or released the lock, because the quorum depends on that.
func (v *survey) isValidFor(semaphore Semaphore) bool {
	return v != nil && slices.Equal(v.held, semaphore.heldMembers())
}

// Acquire takes the lock for a node, or returns a Refusal. That has the code errcode.Busy if a rollout waits for the node.
func (s Store) Acquire(ctx context.Context, h Holder) error {
	var known *survey
	var refusal error
	nodeName := sync.OnceValues(func() (string, error) { return s.nodeName(ctx, h) })
	_, err := s.Change(ctx, func(semaphore *Semaphore) (err error) {
		if !known.isValidFor(*semaphore) {
			known, err = s.survey(ctx, *semaphore)
		}
		if err != nil {
			return err
		}
		semaphore.drop(known.former)
		semaphore.Permits, h.Member = known.permits, known.self
		refusal = semaphore.Acquire(h, known.members)
		if refusal != nil {
			semaphore.Release(h.ID, nil)
			if semaphore.permits(h) {
				refusal = errcode.Busy.Mark(refusal)
			}
			return nil
		}
		// Only now, so that the nodes that wait do not read the whole registry at every poll.
		own := &semaphore.Holders[slices.IndexFunc(semaphore.Holders, h.repeats)]
		if own.Node == "" {
			own.Node, err = nodeName()
		}
		return err
	})
	if err != nil {
		return err
	}
	return refusal
}
