package printer

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// fields writes a response as lines of a name and a value.
func (p *Printer) fields(response any) error {
	switch r := response.(type) {
	case *clientv3.LeaseGrantResponse:
		p.header(r.ResponseHeader)
		p.lease("ID", r.ID)
		p.field("TTL", r.TTL)
	case *clientv3.LeaseKeepAliveResponse:
		p.header(r.ResponseHeader)
		p.lease("ID", r.ID)
		p.field("TTL", r.TTL)
	case *clientv3.LeaseTimeToLiveResponse:
		p.header(r.ResponseHeader)
		p.lease("ID", r.ID)
		p.field("TTL", r.TTL)
		p.field("GrantedTTL", r.GrantedTTL)
		for _, key := range r.Keys {
			p.quoted("Key", key)
		}
	case *clientv3.LeaseLeasesResponse:
		p.header(r.ResponseHeader)
		for _, lease := range r.Leases {
			p.lease("ID", lease.ID)
		}
	case *clientv3.WatchResponse:
		p.header(r.Header)
		for _, event := range r.Events {
			p.field("Type", event.GetType())
			if event.GetPrevKv() != nil {
				p.keyValue("Prev", event.PrevKv)
			}
			p.keyValue("", event.GetKv())
		}
	case interface{ GetHeader() *pb.ResponseHeader }:
		p.header(r.GetHeader())
		p.body(r)
	default:
		return p.unsupported()
	}
	return nil
}

// body writes what follows the header of a response that is a message of the protocol.
func (p *Printer) body(response any) {
	switch r := response.(type) {
	case *pb.PutResponse:
		if r.GetPrevKv() != nil {
			p.keyValue("Prev", r.PrevKv)
		}
	case *pb.RangeResponse:
		for _, kv := range r.GetKvs() {
			p.keyValue("", kv)
		}
		p.field("More", r.GetMore())
		p.field("Count", r.GetCount())
	case *pb.DeleteRangeResponse:
		p.field("Deleted", r.GetDeleted())
		for _, kv := range r.GetPrevKvs() {
			p.keyValue("Prev", kv)
		}
	case *pb.TxnResponse:
		p.field("Succeeded", r.GetSucceeded())
		for _, op := range r.GetResponses() {
			p.answer(op)
		}
	case *pb.AlarmResponse:
		for _, alarm := range r.GetAlarms() {
			p.id("MemberID", alarm.GetMemberID())
			p.field("AlarmType", alarm.GetAlarm())
			fmt.Fprintln(p.Out)
		}
	case *pb.AuthRoleGetResponse:
		for _, permission := range r.GetPerm() {
			fmt.Fprintf(p.Out, "\"PermType\" :  %s\n", permission.GetPermType())
			p.quoted("Key", permission.GetKey())
			p.quoted("RangeEnd", permission.GetRangeEnd())
		}
	case interface{ GetRoles() []string }:
		p.list("Roles", r.GetRoles())
	case *pb.AuthUserListResponse:
		p.list("Users", r.GetUsers())
	case *pb.AuthStatusResponse:
		p.field("Enabled", r.GetEnabled())
		p.field("AuthRevision", r.GetAuthRevision())
	case *pb.DowngradeResponse:
		p.quoted("Version", []byte(r.GetVersion()))
	case interface{ GetMembers() []*pb.Member }:
		for _, member := range r.GetMembers() {
			p.member(member)
		}
	}
}

func (p *Printer) answer(op *pb.ResponseOp) {
	switch r := op.GetResponse().(type) {
	case *pb.ResponseOp_ResponseDeleteRange:
		p.fields(r.ResponseDeleteRange)
	case *pb.ResponseOp_ResponsePut:
		p.fields(r.ResponsePut)
	case *pb.ResponseOp_ResponseRange:
		p.fields(r.ResponseRange)
	case *pb.ResponseOp_ResponseTxn:
		p.fields(r.ResponseTxn)
	}
}

func (p *Printer) header(h *pb.ResponseHeader) {
	p.id("ClusterID", h.GetClusterId())
	p.id("MemberID", h.GetMemberId())
	if h.GetRevision() > 0 { // answers that are not about keys have none
		p.field("Revision", h.GetRevision())
	}
	p.field("RaftTerm", h.GetRaftTerm())
}

func (p *Printer) keyValue(prefix string, kv *mvccpb.KeyValue) {
	p.quoted(prefix+"Key", kv.GetKey())
	p.field(prefix+"CreateRevision", kv.GetCreateRevision())
	p.field(prefix+"ModRevision", kv.GetModRevision())
	p.field(prefix+"Version", kv.GetVersion())
	p.quoted(prefix+"Value", kv.GetValue())
	p.lease(prefix+"Lease", clientv3.LeaseID(kv.GetLease()))
}

func (p *Printer) member(m *pb.Member) {
	p.id("ID", m.GetID())
	p.quoted("Name", []byte(m.GetName()))
	for _, url := range m.GetPeerURLs() {
		p.quoted("PeerURL", []byte(url))
	}
	for _, url := range m.GetClientURLs() {
		p.quoted("ClientURL", []byte(url))
	}
	p.field("IsLearner", m.GetIsLearner())
	fmt.Fprintln(p.Out)
}

func (p *Printer) field(name string, value any) { fmt.Fprintf(p.Out, "%q : %v\n", name, value) }

func (p *Printer) quoted(name string, value []byte) { fmt.Fprintf(p.Out, "%q : %q\n", name, value) }

func (p *Printer) id(name string, id uint64) {
	if p.hex {
		p.field(name, hexadecimal(id))
	} else {
		p.field(name, id)
	}
}

func (p *Printer) lease(name string, id clientv3.LeaseID) {
	if p.hex {
		p.field(name, fmt.Sprintf("%016x", int64(id)))
	} else {
		p.field(name, int64(id))
	}
}

func (p *Printer) list(name string, values []string) {
	fmt.Fprintf(p.Out, "%q :", name)
	for _, value := range values {
		fmt.Fprintf(p.Out, " %q", value)
	}
	fmt.Fprintln(p.Out)
}
