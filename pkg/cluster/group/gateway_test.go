package group

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/group/internal/keys"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// The client checks a draft too, so these go to the replica's side directly.
func TestWhatADeployerMayWrite(t *testing.T) {
	f := newFleet(t, 1)
	for _, name := range []string{"web", "web2"} {
		f.expect(name, "!role", file("/etc/"+name, "1"), "revision 1 is on 1 of 1 nodes")
	}
	who := gateway.Deployer{Name: "ci", Groups: []string{"web", "new"}, Store: f.store, Limits: limits()}
	put := func(key, value string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}}
	}
	read := func(key, end string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
	}
	remove := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}}
	}
	spec := func(name string, edit func(old, added *rollout.Revision)) *pb.RequestOp {
		old := f.open().groups["web"].Latest()
		added := old
		added.Number, added.Author = 2, "ci"
		edit(&old, &added)
		return put(keys.Specs+name, encode(rollout.Group{Revisions: []rollout.Revision{old, added}}))
	}
	then := func(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }
	valid := spec("web", func(_, _ *rollout.Revision) {})
	history := func(all ...rollout.Revision) *pb.RequestOp {
		return put(keys.Specs+"web", encode(rollout.Group{Revisions: all}))
	}
	first := f.open().groups["web"].Latest()
	added := first
	added.Number, added.Author = 2, "ci"
	for name, request := range map[string]*pb.TxnRequest{
		"another group":           then(spec("web2", func(_, _ *rollout.Revision) {})),
		"a group's name as a key": then(put("web", string(valid.GetRequestPut().Value))),
		"a new group":             then(spec("new", func(_, _ *rollout.Revision) {})),
		"another selector":        then(spec("web", func(_, added *rollout.Revision) { added.Selector = nil })),
		"an earlier selector":     then(spec("web", func(old, _ *rollout.Revision) { old.Selector = nil })),
		"another author":          then(spec("web", func(_, added *rollout.Revision) { added.Author = "alice" })),
		"beyond a limit":          then(spec("web", func(_, added *rollout.Revision) { added.Parallel = 0 })),
		"a number out of turn":    then(spec("web", func(_, added *rollout.Revision) { added.Number++ })),
		"a shorter history":       then(history(added)),
		"a longer history":        then(history(first, first, added)),
		"an unknown field":        then(put(keys.Specs+"web", `{"later":1,`+string(valid.GetRequestPut().Value[1:]))),
		"a lease":                 then(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keys.Part("web", "x")), Lease: 1}}}),
		"an ignored value":        then(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keys.Part("web", "x")), IgnoreValue: true}}}),
		"no revision":             then(put(keys.Specs+"web", encode(rollout.Group{}))),
		"erasing its group":       then(remove(keys.Specs + "web")),
		"a revision in the else":  {Failure: []*pb.RequestOp{valid}},
		"another's document":      then(put(keys.Document("web2", "x"), "")),
		"a label":                 then(valid, put(layout.Nodes+"n00", "{}")),
		"the CA's key":            then(read(layout.CAKeys, "")),
		"a range beyond its own":  then(read(keys.Part("web", ""), "\x00")),
		"a comparison":            {Compare: []*pb.Compare{{Key: []byte(layout.CAKeys)}}},
		"a nested transaction":    then(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: then(read(layout.CAKeys, ""))}}),
	} {
		if _, err := who.CarryOut(t.Context(), request); !errors.As(err, new(gateway.Denial)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	stranger := gateway.Deployer{Name: "ci", Groups: []string{"web2"}, Store: f.store, Limits: limits()}
	if _, err := stranger.CarryOut(t.Context(), then(valid)); !errors.As(err, new(gateway.Denial)) {
		t.Errorf("a valid revision from another group's deployer: %v", err)
	}
	parts := keys.Part("web", "")
	reply, err := who.CarryOut(t.Context(), then(valid, put(parts+"x", "part"), read(parts, clientv3.GetPrefixRangeEnd(parts)), remove(keys.Document("web", "old"))))
	if err != nil || !reply.Succeeded || f.open().groups["web"].Latest().Author != "ci" {
		t.Errorf("its own group: %v, %v", reply, err)
	}
}

func TestADeployerMayUseOnlyTheSelectorInEffect(t *testing.T) {
	f := newDepotFleet(t)
	stable := rollout.Revision{Number: 1, Selector: f.selector("role=web")}
	failed := rollout.Revision{Number: 2, Parallel: 1, Timeout: time.Minute, Author: "ci"}
	f.put(keys.Specs+"shop", encode(rollout.Group{Revisions: []rollout.Revision{stable, failed}}))
	f.put(keys.Rollouts+"shop", encode(rollout.Rollout{Stable: stable, Target: failed, Phase: rollout.Reverted}))
	for _, test := range []struct {
		selector string
		want     int
	}{{"", http.StatusForbidden}, {"role=web", http.StatusOK}} {
		added := failed
		added.Number, added.Selector = 3, f.selector(test.selector)
		put := &pb.PutRequest{Key: []byte(keys.Specs + "shop"), Value: []byte(encode(rollout.Group{Revisions: []rollout.Revision{stable, failed, added}}))}
		body, err := proto.Marshal(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
		f.must(err)
		if response := f.ask(f.deployer("ci", true), http.MethodPost, gateway.Path, string(body)); response.Code != test.want {
			t.Errorf("%q: got %d %s", test.selector, response.Code, response.Body)
		}
	}
}

func TestWhichRevisionsADeployerMayForget(t *testing.T) {
	who := gateway.Deployer{Name: "ci", Limits: limits()}
	revision := func(number int) rollout.Revision {
		return rollout.Revision{Number: number, Author: who.Name, Parallel: 1, Timeout: time.Minute}
	}
	last, added := revision(MaxHistory+1), revision(MaxHistory+2)
	for number, forgets := range map[int]bool{1: false, 2: true, 3: false} { // the first is the stable one
		old, next := rollout.Group{Revisions: []rollout.Revision{revision(number), last}}, rollout.Group{Revisions: []rollout.Revision{last, added}}
		if err := who.CheckRevisions("web", old, next, rollout.Rollout{Stable: revision(1)}); (err == nil) != forgets {
			t.Errorf("revision %d: %v", number, err)
		}
	}
}

func TestADeployerGetsNoSelectorThatHasFailed(t *testing.T) {
	narrow, err := rollout.ParseSelector("role=web")
	if err != nil {
		t.Fatal(err)
	}
	stable, wide := rollout.Revision{Number: 1, Selector: narrow}, rollout.Revision{Number: 2}
	group := rollout.Group{Revisions: []rollout.Revision{stable, wide}}
	failed, pending := rollout.Rollout{Stable: stable, Target: wide, Phase: rollout.Reverted}, rollout.Rollout{Stable: stable, Target: stable}
	if gateway.CheckSelector("web", wide, group, failed) == nil || gateway.CheckSelector("web", stable, group, failed) != nil {
		t.Error("after a failure, the selector in effect does not count")
	}
	if gateway.CheckSelector("web", stable, group, pending) == nil || gateway.CheckSelector("web", rollout.Revision{}, rollout.Group{}, rollout.Rollout{}) == nil {
		t.Error("a deployer undoes an operator's selector, or creates a group for all nodes")
	}
}

func TestOptionsInAComment(t *testing.T) {
	for _, text := range []string{"selector: role=web", "{selector: role=web,zone=a}", "{selectr: a}", "{parallel: 2x}", "{timeout: 5}", "{selector: [a]}", "{selector: a, selector: b}", "{selector: !a}"} {
		if _, err := parseOptions([]byte(text)); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
	o, err := parseOptions([]byte(` {selector: "role=web,!canary", parallel: 2, settle: 0} # two at a time`))
	if err != nil || o.Selector.String() != "!canary,role=web" || *o.Parallel != 2 || *o.Settle != 0 || o.Timeout != nil {
		t.Errorf("%+v, %v", o, err)
	}
}

func TestOnlyADeployersCertificateNamesGroups(t *testing.T) {
	f := newDepotFleet(t)
	operator := f.as(layout.Operator)[0]
	operator.Subject.OrganizationalUnit = []string{"shop"}
	if groups := gateway.GroupsOf(operator); groups != nil {
		t.Errorf("an operator is limited to %v", groups)
	}
}

// A recordingKV is a store that has only transactions, and accepts each.
type recordingKV struct {
	pb.KVClient
	direct bool
}

func (kv *recordingKV) Txn(context.Context, *pb.TxnRequest, ...grpc.CallOption) (*pb.TxnResponse, error) {
	kv.direct = true
	return new(pb.TxnResponse), nil
}

func TestADeployerMayCompareItsKeysAndProbeButNotWriteTheSpecs(t *testing.T) {
	f := newFleet(t, 0)
	f.put(keys.Part("web", "other"), "part") // unlike CarryOut, this waits for the store
	who := gateway.Deployer{Name: "ci", Groups: []string{"web"}, Store: f.store, Limits: limits()}
	reply, err := who.CarryOut(t.Context(), &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(keys.Part("web", "x"))}, {Key: []byte(keys.Specs + "other")}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keys.Specs), Value: []byte("probe")}}}},
	})
	require.NoError(t, err)
	require.True(t, reply.Succeeded)
	require.Empty(t, reply.Responses)
}

func TestWhichTransactionsADeployerRelays(t *testing.T) {
	f := newDepotFleet(t)
	read := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
	}
	for op, direct := range map[*pb.RequestOp]bool{
		read(keys.Specs): true, read(keys.Part("web", "x")): false, {Request: &pb.RequestOp_RequestPut{}}: false,
	} {
		kv := new(recordingKV)
		_, err := gateway.Relay{KVClient: kv, Store: f.store}.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{read(keys.Specs)}, Failure: []*pb.RequestOp{op}})
		if kv.direct != direct || (err == nil) != direct {
			t.Errorf("%v: went to the store: %t, %v", op, kv.direct, err)
		}
	}
}

func TestADeployerOfRelease050LosesNoFields(t *testing.T) {
	f := newDepotFleet(t)
	who := gateway.Deployer{Name: "ci", Groups: []string{"web"}, Store: f.store, Limits: limits()}
	plain := func(number int, text string) rollout.Revision {
		return rollout.Revision{Number: number, Digest: Digest([]byte(text)), Author: who.Name, Parallel: 1, Timeout: time.Minute}
	}
	served, stopped := plain(1, "served"), plain(2, "stopped")
	served.Routes = []project.Route{{Host: "shop.example"}}
	stopped.Stopped, stopped.Jobs, stopped.Locks = []string{"web"}, []string{"report"}, map[string]string{"web": "front"}
	deploy := func(stable rollout.Revision, text string) error {
		f.put(keys.Specs+"web", encode(rollout.Group{Revisions: []rollout.Revision{served, stopped}}))
		f.put(keys.Rollouts+"web", encode(rollout.Rollout{Stable: stable, Target: stopped}))
		next := rollout.Group{Revisions: []rollout.Revision{plain(1, "served"), plain(2, "stopped"), plain(3, text)}}
		put := &pb.PutRequest{Key: []byte(keys.Specs + "web"), Value: []byte(encode(next))}
		_, err := who.CarryOut(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
		return err
	}
	require.NoError(t, deploy(stopped, "new"))
	require.Equal(t, []rollout.Revision{served, stopped, plain(3, "new")}, f.open().groups["web"].Revisions)
	require.ErrorContains(t, deploy(served, "new"), "would take offline")
	require.NoError(t, deploy(stopped, "served"))
	require.Equal(t, served.Routes, f.open().groups["web"].Latest().Routes)
	f.put(keys.Specs+"other", encode(rollout.Group{Revisions: []rollout.Revision{served}}))
	require.ErrorContains(t, deploy(stopped, "served"), "belongs to other")
}
