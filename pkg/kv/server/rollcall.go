package server

import (
	"context"
	"sync"
	"time"
)

// minRollCall is the least time that members get to respond. It is below the clients' usual 5 s.
const minRollCall = 3 * time.Second

// checkQuorumAfter runs the strict check of a membership change, in which a member counts only if
// it responds NOW. A connection proves too little: the kernel keeps that of a frozen process open.
func (s *Server) checkQuorumAfter(ctx context.Context, check func(steady func(id uint64) bool) error) error {
	if s.config.LooseMembership {
		return nil
	}
	if err := check(s.steady); err != nil {
		return err
	}
	responded := map[uint64]bool{s.ID(): true}
	counts := func(id uint64) bool { return responded[id] && s.steady(id) }
	if check(counts) == nil {
		return nil
	}

	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithTimeout(ctx, max(s.config.Election, minRollCall))
	defer cancel()
	members, own := s.Members(), s.report()
	responses := make(chan uint64, len(members))
	for _, m := range members {
		if m.ID == s.ID() {
			continue
		}
		calls.Go(func() {
			if s.network.Call(ctx, m.ID, "/version", versionRequest{To: m.ID, From: own}, &versionResponse{}) == nil {
				responses <- m.ID
			}
		})
	}
	for {
		select {
		case id := <-responses:
			responded[id] = true
			if check(counts) == nil {
				return nil
			}
		case <-ctx.Done():
			return check(counts)
		}
	}
}
