package server

import (
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
)

// TestRecover loses two of three members, and makes the third a cluster that can grow again.
func TestRecover(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	put(t, g.leader().Server, "key", "value")
	for _, n := range g.members {
		<-n.Ready()
		if _, err := n.Read(t.Context()); err != nil { // so that each one has the key
			t.Fatal(err)
		}
	}
	for _, n := range g.members {
		if err := n.halt(); err != nil {
			t.Fatal(err)
		}
	}
	loss, err := Recover(g.members["c"].config)
	if err != nil || len(loss.Gone) != 2 || loss.Index < 3 {
		t.Fatalf("%+v, %v", loss, err)
	}
	c := g.start(g.members["c"].config)
	put(t, c.Server, "more", "")
	if view := c.View(); len(c.Members()) != 1 || view.Rev != 3 {
		t.Errorf("%d members at revision %d", len(c.Members()), view.Rev)
	}
	if _, err := Start(g.members["a"].config); err != nil {
		t.Fatal(err)
	}
	if loss, err := Recover(g.members["c"].config); err == nil {
		t.Errorf("a running member was recovered: %+v", loss)
	}
	g.initial["d"] = []string{g.address()}
	if _, err := c.AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial["d"]}); err != nil {
		t.Fatal(err)
	}
	config := g.config("d")
	config.Existing = true
	put(t, g.start(config).Server, "most", "")
}

// TestRecoverAhead recovers a member that has its last writes only in its log, as after a power cut.
func TestRecoverAhead(t *testing.T) {
	const bump = 1000
	g := newGroup(t, "a", "b")
	a := g.members["a"]
	for _, n := range g.members {
		<-n.Ready()
	}
	put(t, g.leader().Server, "key", "first") // revision 2
	update := &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{{Key: []byte("key"), Target: etcdserverpb.Compare_MOD, TargetUnion: &etcdserverpb.Compare_ModRevision{ModRevision: 2}}},
		Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: []byte("key"), Value: []byte("second")}}}},
	}
	g.wait("the key is updated", func() bool {
		_, _ = a.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Txn: update}) // it succeeds once at most
		return a.View().Rev == 3
	})
	for _, n := range g.members {
		if err := n.halt(); err != nil {
			t.Fatal(err)
		}
	}
	blank := a.config
	blank.Dir = t.TempDir()
	if err := Begin(blank); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(blank.Dir, "db"), filepath.Join(a.config.Dir, "db")); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the second time, the member is alone
		if _, err := RecoverAhead(a.config, bump); err != nil {
			t.Fatal(err)
		}
	}
	a = g.start(a.config)
	put(t, a.Server, "more", "")
	got, err := apply.Range(a.View(), &etcdserverpb.RangeRequest{Key: []byte("key")})
	if err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != "second" || got.Kvs[0].ModRevision != 3 {
		t.Errorf("the key is %v, %v", got, err)
	}
	if view := a.View(); view.Rev != 3+bump+1 || view.Compacted != 3+bump {
		t.Errorf("revision %d, compacted at %d", view.Rev, view.Compacted)
	}
}
