package server

import (
	"errors"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// Activity counts operations on the store. As in etcd, every member counts every write that
// it applies, and the reads that it serves.
type Activity struct {
	Puts, PutBytes, Deletes, Ranges, Txns atomic.Uint64
	Granted, Revoked, V2Expired           atomic.Uint64 // leases
	SlowApplies                           atomic.Uint64
	CompactedKeys                         atomic.Uint64
	LastCompaction                        atomic.Int64  // Unix time
	Events                                atomic.Uint64 // sent to watchers
	PendingEvents                         atomic.Int64  // being sent
	V2Watches                             atomic.Uint64
	V2Watchers                            atomic.Int64

	LeaseTTL, Compaction *metrics.Histogram
	Applies              metrics.Histograms[Applied]
	Clients              metrics.Counters[Client]

	WatchSend, WatchEvent, WatchControl, WatchProgress *metrics.Histogram
}

// Client is a kind of call, "unary" or "stream", and the API version that its client named.
type Client struct{ Type, Version string }

// CountClient counts a call with the values of its API version header.
func (a *Activity) CountClient(kind string, versions []string) {
	unknown := Client{kind, "unknown"}
	client := unknown
	if len(versions) > 0 && len(versions[0]) <= 32 {
		client.Version = versions[0]
	}
	a.Clients.Add(client, unknown)
}

// Applied is a kind of log entry and its outcome.
type Applied struct {
	Op      string
	Success bool
}

// applyRequest applies r to the machine and counts what it did.
func (m *Measures) applyRequest(machine *apply.Machine, r *etcdserverpb.InternalRaftRequest, now time.Time, isAwaited bool) (proto.Message, error) {
	unflushed := machine.Unflushed()
	run := machine.ApplyUnanswered
	if isAwaited {
		run = machine.Apply
	}
	response, err := run(r, now)
	took := time.Since(now)
	m.Applies.Observe(Applied{operation(r), err == nil}, took)
	if took > slowApply {
		m.SlowApplies.Add(1)
	}
	if err != nil {
		return response, err
	}
	switch response := response.(type) {
	case *etcdserverpb.PutResponse:
		m.countPut(r.Put)
	case *etcdserverpb.DeleteRangeResponse:
		m.Deletes.Add(1)
	case *etcdserverpb.TxnResponse:
		m.CountTxn(r.Txn, response)
	case *etcdserverpb.LeaseGrantResponse:
		m.Granted.Add(1)
		m.LeaseTTL.Observe(time.Duration(response.TTL) * time.Second)
	case *etcdserverpb.LeaseRevokeResponse:
		m.Revoked.Add(1)
		if r.LeaseRevoke.ID < 0 {
			m.V2Expired.Add(1)
		}
	case *etcdserverpb.CompactionResponse:
		const bookkeeping = 2 // the scheduled and the finished revision
		m.CompactedKeys.Add(uint64(max(0, machine.Unflushed()-unflushed-bookkeeping)))
		m.Compaction.Observe(took)
		m.LastCompaction.Store(now.Unix())
	case *v2store.Answer:
		m.countV2(response)
	}
	return response, nil
}

// slowApply is etcd's default threshold.
const slowApply = 100 * time.Millisecond

func operation(r *etcdserverpb.InternalRaftRequest) string {
	switch {
	case r.Put != nil:
		return "Put"
	case r.Txn != nil:
		return "Txn"
	case r.DeleteRange != nil:
		return "DeleteRange"
	case r.Compaction != nil:
		return "Compaction"
	case r.LeaseGrant != nil:
		return "LeaseGrant"
	case r.LeaseRevoke != nil:
		return "LeaseRevoke"
	}
	return "Other"
}

func (a *Activity) countPut(r *etcdserverpb.PutRequest) {
	a.Puts.Add(1)
	a.PutBytes.Add(uint64(len(r.GetKey()) + len(r.GetValue())))
}

func (a *Activity) countV2(answer *v2store.Answer) {
	switch {
	case answer.Err != nil:
	case answer.Event.Action >= v2store.ActionDelete:
		a.Deletes.Add(1)
	default:
		a.Puts.Add(1)
		a.PutBytes.Add(uint64(answer.Event.Size()))
	}
}

// CountTxn counts a transaction and the operations on the branches that it took.
func (a *Activity) CountTxn(r *etcdserverpb.TxnRequest, response *etcdserverpb.TxnResponse) {
	a.Txns.Add(1)
	a.countBranch(r, response)
}

func (a *Activity) countBranch(r *etcdserverpb.TxnRequest, response *etcdserverpb.TxnResponse) {
	a.Ranges.Add(uint64(len(r.Compare)))
	branch := r.Failure
	if response.Succeeded {
		branch = r.Success
	}
	for i, op := range branch {
		switch op := op.Request.(type) {
		case *etcdserverpb.RequestOp_RequestPut:
			a.countPut(op.RequestPut)
		case *etcdserverpb.RequestOp_RequestDeleteRange:
			a.Deletes.Add(1)
		case *etcdserverpb.RequestOp_RequestRange:
			a.Ranges.Add(1)
		case *etcdserverpb.RequestOp_RequestTxn:
			a.countBranch(op.RequestTxn, response.Responses[i].GetResponseTxn())
		}
	}
}

// proposed ends a pending proposal. It has failed if it was not seen to commit.
func (m *Measures) proposed(err error) {
	m.Pending.Add(-1)
	if errors.Is(err, rpctypes.ErrGRPCTimeout) || errors.Is(err, rpctypes.ErrGRPCTimeoutDueToLeaderFail) || errors.Is(err, rpctypes.ErrGRPCCanceled) {
		m.Failed.Add(1)
	}
}

// timeTick counts the heartbeats that a leader sends more than one interval late.
func (s *Server) timeTick() {
	m, now := s.measures, time.Now()
	if !m.lastTick.IsZero() && now.Sub(m.lastTick) > 2*s.config.Heartbeat && s.Leader() == s.ID() {
		m.LateHeartbeats.Add(uint64(max(0, len(s.Members())-1)))
	}
	m.lastTick = now
}

// timeCommit times a backend commit and bbolt's phases in it, until done is called.
func (s *Server) timeCommit() (done func()) {
	start, before := time.Now(), s.backend.Stats().TxStats
	return func() {
		m, after := s.measures, s.backend.Stats().TxStats
		m.Commit.Since(start)
		if spent := after.Sub(&before); spent.GetWrite() > 0 { // or the file was replaced
			m.Rebalance.Observe(spent.GetRebalanceTime())
			m.Spill.Observe(spent.GetSpillTime())
			m.PageWrite.Observe(spent.GetWriteTime())
		}
	}
}

// OpenReads returns the number of read transactions on the backend.
func (s *Server) OpenReads() int { return s.backend.Stats().OpenTxN }
