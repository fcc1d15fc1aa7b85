package server

import (
	"context"
	"errors"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// compareHashes raises an alarm for members whose keys are not those of the majority.
func (s *Server) compareHashes(ctx context.Context) error {
	hashes, err := s.hashes(ctx, time.Minute)
	if err != nil {
		return err
	}
	count, most := map[uint32]int{}, hashes[s.ID()]
	for _, hash := range hashes {
		count[hash]++
	}
	for hash, n := range count {
		if n > count[most] {
			most = hash
		}
	}
	for id, hash := range hashes {
		if hash == most {
			continue
		}
		s.config.Log.WithField("peer", peer.Hex(id)).Error("found data inconsistency with peers")
		if s.foundOwnDamage(ctx, id) {
			continue
		}
		if err := s.raiseCorrupt(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// hashes returns the checksum of this member's newest revision, and that of all who can tell
// theirs of the same. They get twice the time that it took here, and patience.
func (s *Server) hashes(ctx context.Context, patience time.Duration) (map[uint64]uint32, error) {
	if len(s.Members()) == 1 {
		return nil, nil
	}
	if _, err := s.Read(ctx); err != nil {
		return nil, err
	}
	begin := time.Now()
	hash, compacted, at, err := s.HashKV(ctx, 0)
	if err != nil {
		return nil, err
	}
	hashes := map[uint64]uint32{s.ID(): hash}
	for id, theirs := range askOthers[int64, hashAnswer](ctx, s, patience+2*time.Since(begin), "/hashkv", func(uint64) int64 { return at }) {
		if theirs.Compacted == compacted && theirs.At == at {
			hashes[id] = theirs.Hash
		}
	}
	return hashes, nil
}

// checkStart compares this member with the others before anybody reads from it.
func (s *Server) checkStart(ctx context.Context) error {
	hashes, err := s.hashes(ctx, s.config.Election)
	if err != nil {
		return err
	}
	count := map[uint32]int{}
	for id, hash := range hashes {
		count[hash]++
		if hash != hashes[s.ID()] {
			s.config.Log.WithField("peer", peer.Hex(id)).Error("found data inconsistency with peers")
		}
	}
	for _, n := range count {
		if n > count[hashes[s.ID()]] { // a tie does not say who is wrong, and this file's checksum was good
			return errInconsistent
		}
	}
	return nil
}

var errInconsistent = errors.New("this member's data differs from its peers': move its data directory away, and it resyncs from them")
