package apply

import (
	"cmp"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// alarm lists, raises or lowers alarms. NONE in a list means every kind.
func (m *Machine) alarm(r *etcdserverpb.AlarmRequest) (*etcdserverpb.AlarmResponse, error) {
	resp := &etcdserverpb.AlarmResponse{Header: m.header()}
	raised := &etcdserverpb.AlarmMember{MemberID: r.MemberID, Alarm: r.Alarm}
	key, err := proto.MarshalOptions{Deterministic: true}.Marshal(raised)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(m.Alarms(), func(a *etcdserverpb.AlarmMember) bool { return a.MemberID == r.MemberID && a.Alarm == r.Alarm })
	switch r.Action {
	case etcdserverpb.AlarmRequest_GET:
		resp.Alarms = lists.Filter(m.Alarms(), func(a *etcdserverpb.AlarmMember) bool {
			return r.Alarm == etcdserverpb.AlarmType_NONE || r.Alarm == a.Alarm
		})
	case etcdserverpb.AlarmRequest_ACTIVATE:
		if r.Alarm == etcdserverpb.AlarmType_NONE {
			break
		}
		if i < 0 {
			m.setAlarms(append(slices.Clone(m.Alarms()), raised))
		}
		m.batch.Put(backend.Alarms, key, nil)
		resp.Alarms = append(resp.Alarms, raised)
	case etcdserverpb.AlarmRequest_DEACTIVATE:
		if i < 0 {
			break
		}
		m.setAlarms(slices.Delete(slices.Clone(m.Alarms()), i, i+1))
		m.batch.Delete(backend.Alarms, key)
		resp.Alarms = append(resp.Alarms, raised)
	default:
		return nil, rpctypes.ErrGRPCNotCapable
	}
	return resp, nil
}

// Alarms returns the alarms that are raised, sorted. They must not be changed.
func (m *Machine) Alarms() []*etcdserverpb.AlarmMember { return *m.alarms.Load() }

func (m *Machine) setAlarms(all []*etcdserverpb.AlarmMember) {
	slices.SortFunc(all, func(a, b *etcdserverpb.AlarmMember) int {
		return cmp.Or(cmp.Compare(a.Alarm, b.Alarm), cmp.Compare(a.MemberID, b.MemberID))
	})
	m.alarms.Store(&all)
}

func (m *Machine) loadAlarms(b *backend.Backend) error {
	var all []*etcdserverpb.AlarmMember
	err := b.Each(backend.Alarms, func(key, _ []byte) error {
		alarm := &etcdserverpb.AlarmMember{}
		if err := proto.Unmarshal(key, alarm); err != nil {
			return fmt.Errorf("cannot load an alarm: %w", err)
		}
		all = append(all, alarm)
		return nil
	})
	m.setAlarms(all)
	return err
}

// blocked returns why an alarm keeps a request from being applied. A store without space
// still deletes; one that differs between members does nothing that would spread it.
func (m *Machine) blocked(r *etcdserverpb.InternalRaftRequest) error {
	return m.alarmed(r.Put != nil || r.DeleteRange != nil || r.Txn != nil || r.Range != nil || r.Compaction != nil || r.LeaseGrant != nil || r.LeaseRevoke != nil,
		r.Put != nil || r.LeaseGrant != nil || puts(r.Txn))
}

// alarmed does the same for a request that concerns keys at all, or adds to them.
func (m *Machine) alarmed(concerns, adds bool) error {
	for _, alarm := range slices.Backward(m.Alarms()) {
		switch {
		case alarm.Alarm == etcdserverpb.AlarmType_CORRUPT && concerns:
			return rpctypes.ErrGRPCCorrupt
		case alarm.Alarm == etcdserverpb.AlarmType_NOSPACE && adds:
			return rpctypes.ErrGRPCNoSpace
		}
	}
	return nil
}

// puts says whether a transaction could put a key.
func puts(r *etcdserverpb.TxnRequest) bool {
	couldPut := func(op *etcdserverpb.RequestOp) bool { return op.GetRequestPut() != nil || puts(op.GetRequestTxn()) }
	return slices.ContainsFunc(r.GetSuccess(), couldPut) || slices.ContainsFunc(r.GetFailure(), couldPut)
}
