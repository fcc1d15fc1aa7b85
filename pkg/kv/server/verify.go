package server

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// verifyStore checks the store's file against its checksum. See damage.go for what follows.
func (s *Server) verifyStore(ctx context.Context) error { return s.backend.Verify(ctx) }

// answerVerify reports whether the member found itself damaged, and deals with that.
func (s *Server) answerVerify(ctx context.Context, _ struct{}) (bool, error) {
	return errors.Is(s.verifyStore(ctx), backend.ErrDamaged), nil
}

func (s *Server) foundOwnDamage(ctx context.Context, id uint64) (damaged bool) {
	if id == s.ID() {
		return errors.Is(s.verifyStore(ctx), backend.ErrDamaged)
	}
	if err := s.network.Call(ctx, id, "/verify", struct{}{}, &damaged); err != nil {
		return !slices.Contains(s.fitMembers(ctx, []uint64{id}), id) // it has stopped already
	}
	return damaged
}

func (s *Server) raiseCorrupt(ctx context.Context, id uint64) error {
	_, err := s.Do(ctx, &etcdserverpb.InternalRaftRequest{Alarm: &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: etcdserverpb.AlarmType_CORRUPT,
	}})
	return err
}
