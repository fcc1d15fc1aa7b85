package server

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// verifyStore checks the store's file against its checksum. A damaged member stops if the
// quorum can do without it. Otherwise it raises CORRUPT and keeps running: it serves all values that are intact.
func (s *Server) verifyStore(ctx context.Context) error {
	damage := s.backend.Verify(ctx)
	if !errors.Is(damage, backend.ErrDamaged) {
		return damage
	}
	voters := s.Cluster().Voters()
	if others := slices.DeleteFunc(s.fitMembers(ctx, voters), func(id uint64) bool { return id == s.ID() }); len(others) > len(voters)/2 {
		return errors.Join(damage, s.call(ctx, func() { s.fatal = s.advise(damage, fromBackup) }))
	}
	s.config.Log.WithError(damage).Error("this member will not start again: save its keys now with 'kvctl export'")
	return errors.Join(damage, s.raiseCorrupt(ctx, s.ID()))
}

// answerVerify reports whether the member found itself damaged, and has dealt with that.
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
