package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A damaged member asks the others for each value that it cannot read. That needs no leader, and does
// not involve the lender's loop, so members can borrow from each other while they apply the same entry.

const valueRoute = "/repair/value"

type valueRequest struct {
	Key []byte `json:"key"`
	Mod int64  `json:"mod"`
	Sub int32  `json:"sub"`
}

var errLoading = errors.New("the member is loading its database")

func (s *Server) lend(_ context.Context, r valueRequest) (candidates [][]byte, err error) {
	machine := s.current.Load()
	if machine == nil {
		return nil, errLoading
	}
	return s.backend.Lend(machine.Store.View(), r.Key, r.Mod, r.Sub)
}

// borrow calls a value lost only if EVERY member has said that it cannot read it.
func (s *Server) borrow(v *mvcc.Version) ([]byte, error) {
	if s.network == nil {
		return nil, errLoading
	}
	if s.sole.Load() {
		return nil, mvcc.ErrLost
	}
	var silent []string
	for _, id := range s.lenders() {
		candidates, err := s.askForValue(id, valueRequest{v.Key(), v.Mod, v.Sub})
		if i := slices.IndexFunc(candidates, v.Matches); i >= 0 {
			s.lastLender.Store(id)
			return candidates[i], nil
		}
		if err != nil {
			silent = append(silent, peer.Hex(id))
		}
	}
	if len(silent) == 0 {
		return nil, mvcc.ErrLost
	}
	err := fmt.Errorf("it may be intact on member %s, which is down or behind", strings.Join(silent, " or "))
	if s.isNeeded.Load() { // otherwise the client is to try again, or elsewhere
		return nil, fmt.Errorf("%w: %w", mvcc.ErrOutOfReach, err)
	}
	return nil, err
}

// lenders returns all members, the most promising first. This one counts too: it has values in memory,
// and in pages that no link leads to.
func (s *Server) lenders() []uint64 {
	var last, connected, away []uint64
	for _, m := range s.Members() {
		switch {
		case m.ID == s.ID():
		case !s.alive(m.ID):
			away = append(away, m.ID)
		case m.ID == s.lastLender.Load():
			last = append(last, m.ID)
		default:
			connected = append(connected, m.ID)
		}
	}
	return slices.Concat(last, connected, []uint64{s.ID()}, away)
}

func (s *Server) askForValue(id uint64, r valueRequest) (candidates [][]byte, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.config.Election)
	defer cancel()
	if id == s.ID() {
		return s.lend(ctx, r)
	}
	err = s.network.Call(ctx, id, valueRoute, r, &candidates)
	return candidates, err
}
