package server

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/base/clock"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
)

func noSpace(id uint64, action etcdserverpb.AlarmRequest_AlarmAction) *etcdserverpb.InternalRaftRequest {
	return &etcdserverpb.InternalRaftRequest{Alarm: &etcdserverpb.AlarmRequest{Action: action, MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}}
}

// hasAlarm reports whether the log has raised an alarm for this member.
func (s *Server) hasAlarm(kind etcdserverpb.AlarmType) bool {
	return slices.ContainsFunc(shown(s.machine().Alarms()), func(a *etcdserverpb.AlarmMember) bool { return a.MemberID == s.ID() && a.Alarm == kind })
}

// watchQuota raises the alarm when a change of keys made the store outgrow its quota. It runs
// in the loop, after every write of the file. See endQuotaAlarm for its end.
func (s *Server) watchQuota() {
	rev := s.View().Rev
	if rev == s.weighed {
		return
	}
	s.weighed = rev
	_, used := s.backend.Size()
	if s.config.Quota >= 0 && used > s.config.Quota {
		s.outgrown("quota-backend-bytes", s.config.Quota)
	}
}

// outgrown proposes NOSPACE, unless that is raised or under way.
func (s *Server) outgrown(quota string, limit int64) {
	if s.hasAlarm(etcdserverpb.AlarmType_NOSPACE) || s.alarming != nil && len(s.alarming.result) == 0 {
		return
	}
	s.config.Log.WithField(quota, limit).Warnf("raising NOSPACE: the store exceeds --%s; delete keys and compact", quota)
	s.outgrew.Store(true)
	s.alarming = &proposal{request: s.spaceAlarm(), result: make(chan result, 1), tick: s.ticks}
	s.proposeAll([]*proposal{s.alarming})
}

// awaitSpace holds up the loop, and so all writes, while the log cannot grow. To the others the
// member is as if cut off. It still serves the reads that need no quorum.
func (s *Server) awaitSpace() (tryAgain bool) {
	if !s.logFull.Swap(true) {
		s.config.Log.Warn("the WAL's disk is full: this member waits for free space")
	}
	return clock.Sleep(s.ctx, s.config.Heartbeat)
}

// hasSpaceForACopy reports whether the store's file could write all its pages anew.
func (s *Server) hasSpaceForACopy() bool {
	free, _, err := s.config.disk(s.config.Dir)
	_, used := s.backend.Size()
	return err == nil && free > uint64(used)+diskReserve
}

func diskSpace(dir string) (free, total uint64, err error) {
	var stat unix.Statfs_t
	err = unix.Statfs(dir, &stat)
	return stat.Bavail * uint64(stat.Bsize), stat.Blocks * uint64(stat.Bsize), err
}
