package printer

import (
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// txn is a TxnResponse as etcdctl writes it: with the names that the answers to single
// requests have in the protocol.
type txn struct {
	Header    *pb.ResponseHeader `json:"header,omitempty"`
	Succeeded bool               `json:"succeeded,omitempty"`
	Responses []answer           `json:"responses,omitempty"`
}

type answer struct {
	Response struct {
		Range  *pb.RangeResponse       `json:"response_range,omitempty"`
		Put    *pb.PutResponse         `json:"response_put,omitempty"`
		Delete *pb.DeleteRangeResponse `json:"response_delete_range,omitempty"`
		Txn    *txn                    `json:"response_txn,omitempty"`
	}
}

func jsonTxn(r *pb.TxnResponse) *txn {
	t := &txn{Header: r.GetHeader(), Succeeded: r.GetSucceeded()}
	for _, op := range r.GetResponses() {
		var a answer
		a.Response.Range = op.GetResponseRange()
		a.Response.Put = op.GetResponsePut()
		a.Response.Delete = op.GetResponseDeleteRange()
		if inner := op.GetResponseTxn(); inner != nil {
			a.Response.Txn = jsonTxn(inner)
		}
		t.Responses = append(t.Responses, a)
	}
	return t
}

// members is an answer about members with its numbers in hexadecimal.
type members struct {
	Header struct {
		Cluster  string `json:"cluster_id"`
		Member   string `json:"member_id"`
		Revision int64  `json:"revision,omitempty"`
		Term     uint64 `json:"raft_term,omitempty"`
	} `json:"header"`
	Member  *member  `json:"member,omitempty"`
	Members []member `json:"members"`
}

type member struct {
	ID         string
	Name       string   `json:"name,omitempty"`
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	IsLearner  bool     `json:"isLearner,omitempty"`
}

// hexMembers returns answers about members in that form, and all others as they are.
func hexMembers(value any) any {
	r, ok := value.(interface {
		GetHeader() *pb.ResponseHeader
		GetMembers() []*pb.Member
	})
	if !ok {
		return value
	}
	m := members{Members: []member{}}
	m.Header.Cluster, m.Header.Member = hexadecimal(r.GetHeader().GetClusterId()), hexadecimal(r.GetHeader().GetMemberId())
	m.Header.Revision, m.Header.Term = r.GetHeader().GetRevision(), r.GetHeader().GetRaftTerm()
	for _, one := range r.GetMembers() {
		m.Members = append(m.Members, hexMember(one))
	}
	if added, ok := value.(*pb.MemberAddResponse); ok {
		m.Member = new(hexMember(added.GetMember()))
	}
	return m
}

func hexMember(m *pb.Member) member {
	return member{hexadecimal(m.GetID()), m.GetName(), m.GetPeerURLs(), m.GetClientURLs(), m.GetIsLearner()}
}

func hexadecimal(id uint64) string { return strconv.FormatUint(id, 16) }
