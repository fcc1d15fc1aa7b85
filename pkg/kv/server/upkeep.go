package server

import (
	"context"
	"os"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// endQuotaAlarm lowers the NOSPACE alarm that a quota raised, once a tenth of each quota is free.
// A file remembers the cause across a restart: an alarm that an operator raised stays.
func (s *Server) endQuotaAlarm(ctx context.Context) error {
	mark := s.file("quota-full")
	if s.outgrew.Load() && !present(mark) {
		if err := atomicfile.Write(mark, nil, 0o600); err != nil {
			return err
		}
	}
	if !present(mark) || !s.withinQuotas() || s.diskLow.Load() {
		return nil
	}
	rising := false
	err := s.call(ctx, func() {
		rising = s.alarming != nil && len(s.alarming.result) == 0
		s.outgrew.Store(rising)
	})
	if err != nil || rising {
		return err
	}
	if _, err := s.Read(ctx); err != nil { // to judge by the newest alarms
		return err
	}
	if s.hasAlarm(etcdserverpb.AlarmType_NOSPACE) {
		if _, err := s.Do(ctx, noSpace(s.ID(), etcdserverpb.AlarmRequest_DEACTIVATE)); err != nil {
			return err
		}
		s.config.Log.Info("the store is within its quotas again: NOSPACE was cleared")
	}
	return os.Remove(mark)
}

func (s *Server) withinQuotas() bool {
	_, used := s.backend.Size()
	within := func(used, quota int64) bool { return quota < 0 || used <= quota-quota/10 }
	return within(used, s.config.Quota) && within(s.footprint.Load(), s.config.MemoryQuota)
}

// A fragmentation is what a member tells the leader about its file.
type fragmentation struct {
	Busy   bool `json:"busy"`   // it is being defragmented
	Wanted bool `json:"wanted"` // it should be
}

// wasteful reports whether a file is worth rewriting. The store reuses its free pages, so one
// that merely swings between compactions is not.
func wasteful(size, used, threshold int64) bool {
	return threshold > 0 && size-used >= threshold && size > 3*used
}

// minWaste is the threshold of wasteful on a disk that is nearly full.
const minWaste = 1 << 20

// answerDefragment reports this member's fragmentation, and starts to remove it if asked to.
func (s *Server) answerDefragment(_ context.Context, start bool) (fragmentation, error) {
	size, used := s.backend.Size()
	isWanted := wasteful(size, used, s.config.DefragmentAbove)
	if s.diskLow.Load() && s.config.DefragmentAbove > 0 { // or a store that has filled a small disk would keep NOSPACE
		isWanted = wasteful(size, used, minWaste)
		if isWanted {
			_ = s.logDir.DropSpare() // the copy may not fit otherwise
		}
	}
	free, _, err := s.config.disk(s.config.Dir)
	if err != nil {
		return fragmentation{}, err
	}
	f := fragmentation{Wanted: isWanted && free > 2*uint64(used) && s.Damage() == nil}
	if start && f.Wanted && s.defragmenting.CompareAndSwap(false, true) {
		s.background.Go(func() {
			defer s.defragmenting.Store(false)
			if err := s.Defragment(s.ctx); err != nil {
				s.config.Log.WithError(err).Warn("cannot defragment the database")
				return
			}
			s.config.Log.WithField("bytes-before", size).Info("defragmented the database")
		})
	}
	f.Busy = s.defragmenting.Load() || s.measures.Defragmenting.Load() > 0
	return f, nil
}

// defragmentInTurn returns the leader's errand that has one member at a time defragment its file.
func (s *Server) defragmentInTurn() func(context.Context) error {
	turn := 0 // so that a member that fails at it does not hold up the others
	return func(ctx context.Context) error {
		states := askOthers[bool, fragmentation](ctx, s, s.config.Election, "/defragment", func(uint64) bool { return false })
		states[s.ID()], _ = s.answerDefragment(ctx, false) // one that cannot tell wants nothing
		var wanting []uint64
		for _, m := range s.Members() {
			if states[m.ID].Busy {
				return nil
			}
			if states[m.ID].Wanted {
				wanting = append(wanting, m.ID)
			}
		}
		if len(wanting) == 0 {
			return nil
		}
		turn++
		id := wanting[turn%len(wanting)]
		if id == s.ID() {
			_, err := s.answerDefragment(ctx, true)
			return err
		}
		return s.network.Call(ctx, id, "/defragment", true, &fragmentation{})
	}
}
