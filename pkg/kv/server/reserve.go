package server

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// onReserve is the alarm that a member raises in place of NOSPACE, and that
// clients see as NOSPACE. The state machine of every release stores it and ignores it. Members
// enforce it BEFORE they propose, so they can exempt essential requests without a change to what
// log entries mean. See docs/adr/0048-reserve-and-joins.md.
const onReserve etcdserverpb.AlarmType = 100

// The reserve is a quarter of each quota, and at least this many bytes.
const (
	minFileReserve   = 256 << 20
	minMemoryReserve = 16 << 20
)

// spaceAlarm returns the request with which this member says that it is full.
func (s *Server) spaceAlarm() *etcdserverpb.InternalRaftRequest {
	r := noSpace(s.ID(), etcdserverpb.AlarmRequest_ACTIVATE)
	r.Alarm.Alarm = onReserve
	return r
}

func isOnReserve(alarm *etcdserverpb.AlarmMember) bool { return alarm.Alarm == onReserve }

// checkReserve refuses what a store that is on its reserve does not take.
func (s *Server) checkReserve(ctx context.Context, r *etcdserverpb.InternalRaftRequest) error {
	if !slices.ContainsFunc(s.machine().Alarms(), isOnReserve) || !apply.Adds(r) {
		return nil
	}
	if s.config.Reserve && policy.Of(ctx).Essential(r) && s.hasReserve() {
		return nil
	}
	if isCompactor(r.Txn) && s.admitCompactor() {
		return nil
	}
	return rpctypes.ErrGRPCNoSpace
}

// isCompactor recognizes the write with which a kube-apiserver claims the next compaction. Without
// it there is none, and so no end to NOSPACE.
func isCompactor(txn *etcdserverpb.TxnRequest) bool {
	if len(txn.GetSuccess()) != 1 {
		return false
	}
	put := txn.Success[0].GetRequestPut()
	notARead := func(op *etcdserverpb.RequestOp) bool { return op.GetRequestRange() == nil }
	return string(put.GetKey()) == "compact_rev_key" && len(put.Value) <= len("-9223372036854775808") && !slices.ContainsFunc(txn.Failure, notARead)
}

// admitCompactor lets one write a second pass even beyond the reserve, as after the quota was lowered.
func (s *Server) admitCompactor() bool {
	if s.hasReserve() {
		return true
	}
	last := s.compactorAt.Load()
	if last != nil && time.Since(*last) < time.Second {
		return false
	}
	return s.compactorAt.CompareAndSwap(last, new(time.Now()))
}

func (s *Server) hasReserve() bool {
	within := func(used, quota, least int64) bool { return quota < 0 || used-quota <= max(quota/4, least) }
	_, used := s.backend.Size()
	fileFits := within(used, s.config.Quota, minFileReserve)
	memoryFits := within(s.footprint.Load(), s.config.MemoryQuota, minMemoryReserve)
	return fileFits && memoryFits && !s.diskCritical.Load()
}

// doAlarm carries out a request about alarms, for which onReserve is NOSPACE.
func (s *Server) doAlarm(ctx context.Context, r *etcdserverpb.InternalRaftRequest) (proto.Message, error) {
	asked := r.Alarm
	if asked.Action == etcdserverpb.AlarmRequest_GET && s.logFull.Load() {
		return &etcdserverpb.AlarmResponse{Header: s.Header(s.Revision()), Alarms: s.Alarms()}, nil
	}
	requests := []*etcdserverpb.InternalRaftRequest{r}
	if asked.Alarm == etcdserverpb.AlarmType_NOSPACE && asked.Action != etcdserverpb.AlarmRequest_ACTIVATE {
		twin := proto.CloneOf(r)
		twin.Alarm.Alarm = onReserve
		requests = append(requests, twin)
	}
	var response *etcdserverpb.AlarmResponse
	var alarms []*etcdserverpb.AlarmMember
	for _, request := range requests {
		done, err := s.submit(ctx, request)
		if err != nil {
			return nil, err
		}
		response = done.(*etcdserverpb.AlarmResponse)
		alarms = append(alarms, response.Alarms...)
	}
	response.Alarms = shown(alarms)
	if asked.Action == etcdserverpb.AlarmRequest_GET {
		response.Alarms = s.withOwnAlarms(response.Alarms, asked.Alarm)
	}
	return response, nil
}

// shown returns alarms as clients know them.
func shown(alarms []*etcdserverpb.AlarmMember) []*etcdserverpb.AlarmMember {
	if !slices.ContainsFunc(alarms, isOnReserve) {
		return alarms
	}
	var all []*etcdserverpb.AlarmMember
	for _, alarm := range alarms {
		if isOnReserve(alarm) {
			alarm = &etcdserverpb.AlarmMember{MemberID: alarm.MemberID, Alarm: etcdserverpb.AlarmType_NOSPACE}
		}
		if !slices.ContainsFunc(all, func(other *etcdserverpb.AlarmMember) bool { return proto.Equal(other, alarm) }) {
			all = append(all, alarm)
		}
	}
	return all
}
