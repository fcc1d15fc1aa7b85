package catalog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The client checks a draft too, so these go to the replica's side directly.
func TestWhatADeployerMayWrite(t *testing.T) {
	f := newFleet(t, 1)
	for _, name := range []string{"web", "web2"} {
		f.expect(name, "!role", file("/etc/"+name, "1"), "revision 1 is on 1 of 1 nodes")
	}
	who := gateway.Deployer{Name: "ci", Groups: []string{"web", "new"}, Store: f.store}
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
		old := f.open().Groups["web"].Latest()
		added := old
		added.Number, added.Author = 2, "ci"
		edit(&old, &added)
		return put(layout.Specs+name, encode(rollout.Group{Revisions: []rollout.Revision{old, added}}))
	}
	then := func(ops ...*pb.RequestOp) *pb.TxnRequest { return &pb.TxnRequest{Success: ops} }
	valid := spec("web", func(_, _ *rollout.Revision) {})
	history := func(all ...rollout.Revision) *pb.RequestOp {
		return put(layout.Specs+"web", encode(rollout.Group{Revisions: all}))
	}
	first := f.open().Groups["web"].Latest()
	added := first
	added.Number, added.Author = 2, "ci"
	for name, request := range map[string]*pb.TxnRequest{
		"another group":           then(spec("web2", func(_, _ *rollout.Revision) {})),
		"a group's name as a key": then(put("web", string(valid.GetRequestPut().Value))),
		"a new group":             then(spec("new", func(_, _ *rollout.Revision) {})),
		"another selector":        then(spec("web", func(_, added *rollout.Revision) { added.Selector = nil })),
		"an earlier selector":     then(spec("web", func(old, _ *rollout.Revision) { old.Selector = nil })),
		"another author":          then(spec("web", func(_, added *rollout.Revision) { added.Author = "alice" })),
		"beyond a limit":          then(spec("web", func(_, added *rollout.Revision) { added.Strategy.Parallel = 0 })),
		"a number out of turn":    then(spec("web", func(_, added *rollout.Revision) { added.Number++ })),
		"a shorter history":       then(history(added)),
		"a longer history":        then(history(first, first, added)),
		"an unknown field":        then(put(layout.Specs+"web", `{"later":1,`+string(valid.GetRequestPut().Value[1:]))),
		"an unknown setting":      then(spec("web", func(_, added *rollout.Revision) { added.Unknown = []byte(`{"later":1}`) })),
		"a lease":                 then(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keys.Definition("web", "x")), Lease: 1}}}),
		"an ignored value":        then(&pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(keys.Definition("web", "x")), IgnoreValue: true}}}),
		"no revision":             then(put(layout.Specs+"web", encode(rollout.Group{}))),
		"erasing its group":       then(remove(layout.Specs + "web")),
		"a revision in the else":  {Failure: []*pb.RequestOp{valid}},
		"another's document":      then(put(string(keys.Document("web2", "x")), "")),
		"an event":                then(valid, put(layout.Events+"-/alice/label/x", "{}")),
		"erasing an event":        then(remove(layout.Events + "-/ci/deploy/x")),
		"a label":                 then(valid, put(layout.Nodes+"n00", "{}")),
		"the CA's key":            then(read(layout.CAKeys, "")),
		"a range beyond its own":  then(read(string(keys.Definition("web", "")), "\x00")),
		"a comparison":            {Compare: []*pb.Compare{{Key: []byte(layout.CAKeys)}}},
		"a nested transaction":    then(&pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: then(read(layout.CAKeys, ""))}}),
	} {
		if _, err := who.CarryOut(t.Context(), request); !errors.As(err, new(gateway.Denial)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	stranger := gateway.Deployer{Name: "ci", Groups: []string{"web2"}, Store: f.store}
	if _, err := stranger.CarryOut(t.Context(), then(valid)); !errors.As(err, new(gateway.Denial)) {
		t.Errorf("a valid revision from another group's deployer: %v", err)
	}
	prefix := string(keys.Definition("web", ""))
	reply, err := who.CarryOut(t.Context(), then(valid, put(prefix+"x", "part"), read(prefix, clientv3.GetPrefixRangeEnd(prefix)), remove(string(keys.Document("web", "old")))))
	if err != nil || !reply.Succeeded || f.open().Groups["web"].Latest().Author != "ci" {
		t.Errorf("its own group: %v, %v", reply, err)
	}
	require.Len(t, reply.Responses, 4)
	all, _, err := events.List(t.Context(), f.store, events.After(reply.Header.Revision-1), clientv3.WithRev(reply.Header.Revision))
	require.NoError(t, err)
	require.Len(t, all, 1)
	want := events.Event{Revision: reply.Header.Revision, Time: all[0].Time, Author: "ci", Role: events.Deployer, Verb: "set", Target: "group/web", Result: events.Started, Detail: "revision 2"}
	require.Equal(t, want, all[0])
	outcomes, _, err := events.List(t.Context(), f.store)
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(outcomes, events.Filter{Verb: "set", Target: "web2", Result: events.Started}.Matches))
	require.True(t, slices.ContainsFunc(outcomes, events.Filter{Verb: "rollout", Target: "web2", Result: events.OK}.Matches))
}

func TestWhichRevisionsADeployerMayForget(t *testing.T) {
	who := gateway.Deployer{Name: "ci"}
	revision := func(number int) rollout.Revision {
		return rollout.Revision{Number: number, Author: who.Name, Strategy: rollout.Strategy{Parallel: 1}, Timeout: time.Minute}
	}
	last, added := revision(rollout.MaxHistory+1), revision(rollout.MaxHistory+2)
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
	f.put(string(keys.Definition("web", "other")), "part") // unlike CarryOut, this waits for the store
	who := gateway.Deployer{Name: "ci", Groups: []string{"web"}, Store: f.store}
	reply, err := who.CarryOut(t.Context(), &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: []byte(keys.Definition("web", "x"))}, {Key: []byte(layout.Specs + "other")}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(layout.Specs), Value: []byte("probe")}}}},
	})
	require.NoError(t, err)
	require.True(t, reply.Succeeded)
	require.Empty(t, reply.Responses)
}

func TestWhichTransactionsADeployerRelays(t *testing.T) {
	f := newFleet(t, 0)
	read := func(key string) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: []byte(key)}}}
	}
	for op, direct := range map[*pb.RequestOp]bool{
		read(layout.Specs): true, read(string(keys.Definition("web", "x"))): false, {Request: &pb.RequestOp_RequestPut{}}: false,
	} {
		kv := new(recordingKV)
		_, err := gateway.Relay{KVClient: kv, Store: f.store}.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{read(layout.Specs)}, Failure: []*pb.RequestOp{op}})
		if kv.direct != direct || (err == nil) != direct {
			t.Errorf("%v: went to the store: %t, %v", op, kv.direct, err)
		}
	}
}

// A gatewayKV has a replica carry out each transaction. Only the text of an error reaches a deployer.
type gatewayKV struct {
	pb.KVClient
	who      gateway.Deployer
	requests int
}

func (kv *gatewayKV) Txn(ctx context.Context, request *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	kv.requests++
	reply, err := kv.who.CarryOut(ctx, request)
	if err != nil {
		return nil, errcode.Of(err).Received(err.Error()) // as it crosses the wire
	}
	return reply, nil
}

func TestADeployerReadsMoreDefinitionsThanOneResponseHolds(t *testing.T) {
	f := newFleet(t, 0)
	replica := &gatewayKV{who: gateway.Deployer{Name: "ci", Groups: []string{"shop"}, Store: f.store}}
	var wanted []rawKey
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		wanted = append(wanted, keys.Definition("shop", id))
		f.put(string(keys.Definition("shop", id)), strings.Repeat(id, project.MaxDefinitionBytes))
	}
	m := newMemo(clientv3.NewKVFromKVClient(replica, nil))
	require.NoError(t, m.getEach(t.Context(), wanted...))
	require.NoError(t, m.failure)
	for _, key := range wanted {
		require.Len(t, m.values[key], project.MaxDefinitionBytes, key)
	}

	replica.requests = 0
	require.ErrorContains(t, m.getEach(t.Context(), keys.Definition("other", "a"), keys.Definition("other", "b")), "permission denied")
	require.Equal(t, 1, replica.requests, "a request that has failed for another reason is not repeated")
}

func TestADeployersChangeOfOptionsIsAnEventThatHasEnded(t *testing.T) {
	f := newFleet(t, 1)
	f.expect("web", "", file("/etc/web", "1"), "revision 1 is on 1 of 1 nodes")
	group := f.open().Groups["web"]
	group.Revisions[0].Strategy.Parallel++
	put := &pb.PutRequest{Key: []byte(layout.Specs + "web"), Value: []byte(encode(group))}
	who := gateway.Deployer{Name: "ci", Groups: []string{"web"}, Store: f.store}
	reply, err := who.CarryOut(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}}})
	require.NoError(t, err)
	all, _, err := events.List(t.Context(), f.store, events.After(reply.Header.Revision-1))
	require.NoError(t, err)
	require.Equal(t, "ci ok", all[0].Author+" "+string(all[0].Result))
	require.Contains(t, all[0].Detail, "options of revision 1")
}

// encode returns a value as the store has it.
func encode[T any](value T) string { return keyspace.Key[T]("").Encode(value) }
