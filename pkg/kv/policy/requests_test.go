package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestWhoMayProposeWhat(t *testing.T) {
	readers, writers := []string{"reader", "writer"}, []string{"writer"}
	p := &Policy{Admin: "admin", Rules: []Rule{{Read: readers, Write: writers}, {Prefix: "fixed", Read: readers}, {Prefix: "secret"}}}
	clients := map[string]*Rights{"no policy": nil}
	for _, role := range []string{"admin", "writer", "reader"} {
		clients[role] = rightsOf(t, p, holder("c", role))
	}
	const fixedLease = 2
	keysOf := func(id int64) []string { return map[int64][]string{1: {"open"}, fixedLease: {"open", "fixed"}}[id] }
	type request = pb.InternalRaftRequest
	get := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
	}
	put := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
	}
	erase := func(key, end string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
	}
	txn := func(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }
	compare := func(key string) *pb.TxnRequest { return &pb.TxnRequest{Compare: []*pb.Compare{{Key: []byte(key)}}} }

	const (
		onlyWithoutPolicy = "no policy"
		admins            = onlyWithoutPolicy + ", admin"
		writing           = admins + ", writer"
		everybody         = writing + ", reader"
	)
	for name, test := range map[string]struct {
		*request
		allowed string
	}{
		"put":                      {&request{Put: put("open").GetRequestPut()}, writing},
		"put a fixed key":          {&request{Put: put("fixed").GetRequestPut()}, admins},
		"delete":                   {&request{DeleteRange: erase("a", "b").GetRequestDeleteRange()}, writing},
		"delete across fixed keys": {&request{DeleteRange: erase("a", "z").GetRequestDeleteRange()}, admins},
		"compare":                  {&request{Txn: compare("fixed")}, everybody},
		"compare a secret":         {&request{Txn: compare("secret")}, admins},
		"txn that reads":           {&request{Txn: txn(get("fixed"))}, everybody},
		"txn that reads a secret":  {&request{Txn: txn(get("open"), get("secret"))}, admins},
		"txn that puts":            {&request{Txn: txn(put("open"))}, writing},
		"txn that deletes":         {&request{Txn: txn(erase("fixed", ""))}, admins},
		"txn's other branch":       {&request{Txn: &pb.TxnRequest{Failure: []*pb.RequestOp{put("fixed")}}}, admins},
		"nested txn":               {&request{Txn: txn(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: txn(put("fixed"))}})}, admins},
		"grant a lease":            {&request{LeaseGrant: &pb.LeaseGrantRequest{ID: 3}}, writing},
		"revoke a lease":           {&request{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 1}}, writing},
		"revoke a fixed key's":     {&request{LeaseRevoke: &pb.LeaseRevokeRequest{ID: fixedLease}}, admins},
		"compact":                  {&request{Compaction: &pb.CompactionRequest{}}, writing},
		"list alarms":              {&request{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_GET}}, everybody},
		"disarm":                   {&request{Alarm: &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE}}, admins},
		"add a user":               {&request{AuthUserAdd: &pb.AuthUserAddRequest{}}, admins},
		"enable passwords":         {&request{AuthEnable: &pb.AuthEnableRequest{}}, onlyWithoutPolicy},
	} {
		for who, rights := range clients {
			err := rights.Propose(test.request, keysOf)
			if (err == nil) != strings.Contains(test.allowed, who) {
				t.Errorf("%s, %s: %v", name, who, err)
			}
		}
	}

	var unlimited *Rights
	for _, err := range []error{
		unlimited.Admin(), unlimited.Compact(), unlimited.Read([]byte("secret"), nil), unlimited.Write([]byte("secret"), nil), unlimited.Lease(fixedLease, keysOf),
	} {
		if err != nil {
			t.Errorf("without a policy: %v", err)
		}
	}
}

func TestTheLongestPrefixDecidesInAnyOrder(t *testing.T) {
	role := []string{"role"}
	p := &Policy{Admin: "admin", Rules: []Rule{{Prefix: "a/secret"}, {Prefix: "a/blind/", OwnBelow: role}, {Prefix: "a/", Read: role, Write: role}}}
	rights := rightsOf(t, p, holder("me", "role"))
	for key, want := range map[string]string{"a/x": "<nil>", "a/secret": "me (role) may not", "a/blind/x/me/1": "may not", "no rule": "may not"} {
		if err := rights.Write([]byte(key), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", key, err, want)
		}
	}
}

func TestWhoMayUseTheReserve(t *testing.T) {
	roles := []string{"node", "app", "anyone"}
	p := &Policy{Admin: "admin", Anonymous: "anyone", Trusted: roles[:1], Rules: []Rule{
		{Read: roles, Write: roles}, {Prefix: "cluster", Read: roles, Write: roles[:2]},
	}}
	type request = pb.InternalRaftRequest
	put := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
	}
	nest := func(op *pb.RequestOp) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: []*pb.RequestOp{op}}}}
	}
	txn := func(ops ...*pb.RequestOp) *request { return &request{Txn: &pb.TxnRequest{Success: ops}} }
	for name, test := range map[string]struct {
		*request
		essential bool
	}{
		"a protected key":    {&request{Put: put("cluster").GetRequestPut()}, true},
		"an open key":        {&request{Put: put("open").GetRequestPut()}, false},
		"protected keys":     {txn(put("cluster"), nest(put("cluster/x"))), true},
		"both kinds of keys": {txn(put("cluster"), put("open")), false},
		"a nested open key":  {txn(put("cluster"), nest(put("open"))), false},
		"a lease":            {&request{LeaseGrant: &pb.LeaseGrantRequest{}}, true},
		"a user":             {&request{AuthUserAdd: &pb.AuthUserAddRequest{}}, false},
	} {
		for role, privileged := range map[string]bool{"admin": true, "node": true, "app": false} {
			want := test.essential && privileged
			if got := rightsOf(t, p, holder("c", role)).Essential(test.request); got != want {
				t.Errorf("%s, by %s: essential is %t", name, role, got)
			}
		}
		if (*Rights)(nil).Essential(test.request) {
			t.Errorf("%s is essential without a policy", name)
		}
	}
}

func TestRefusalsHaveTheirCodes(t *testing.T) {
	p := &Policy{Admin: "root", Revoked: []string{"eve"}}
	_, err := p.Rights(holder("eve", "root"))
	require.Equal(t, codes.PermissionDenied, status.Code(err))
	err = rightsOf(t, p, holder("alice", "root")).Propose(&pb.InternalRaftRequest{AuthEnable: new(pb.AuthEnableRequest)}, nil)
	require.Equal(t, codes.FailedPrecondition, status.Code(err))
}

func TestTheFirstOfTwoRulesForAPrefixDecides(t *testing.T) {
	p := &Policy{Admin: "root", Rules: []Rule{{Read: []string{"user"}}, {Prefix: "a"}, {Prefix: "a", Read: []string{"user"}}}}
	require.True(t, rightsOf(t, p, holder("bob", "user")).Hides([]byte("a"), nil))
}
