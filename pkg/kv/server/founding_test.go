package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// TestWipedFounder has the first member of a grown cluster found it again while the others are down.
func TestWipedFounder(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, voting(3), "a")
	g.grow("b", "c")
	g.write(g.members["b"], "old")
	g.kill("a", "b", "c")
	check(t, os.RemoveAll(g.members["a"].config.Dir))
	a := g.start(g.members["a"].config)
	g.ready("a")
	g.write(a, "new")
	b := g.start(g.members["b"].config)
	g.start(g.members["c"].config)
	g.wait("the later founding refuses writes", func() bool { return errors.Is(a.try(t, "more", 1), rpctypes.ErrGRPCCorrupt) })
	g.write(b, "still")
	if !a.has("new") || a.has("old") || b.has("new") || !b.has("old") {
		t.Error("the histories were mixed")
	}

	g.kill("a") // and follow the advice in the log
	check(t, os.RemoveAll(a.config.Dir))
	a.config.InitialCluster = g.initial
	a = g.start(a.config)
	g.wait("it has rejoined", func() bool { return a.has("still") })
}

func TestWipedMajority(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b", "c")
	g.write(g.members["c"], "old")
	g.kill("a", "b", "c")
	for _, name := range []string{"a", "b"} {
		check(t, os.RemoveAll(g.members[name].config.Dir))
		g.start(g.members[name].config)
	}
	g.ready("a", "b")
	logged := test.NewLocal(g.members["c"].config.Log.Logger)
	c := g.start(g.members["c"].config)
	g.wait("the survivor is told why it is refused", func() bool {
		return slices.ContainsFunc(logged.AllEntries(), func(e *logrus.Entry) bool { return strings.Contains(fmt.Sprint(e.Data), "split brain") })
	})
	g.write(g.members["a"], "new")
	if c.Leader() != 0 || !c.has("old") || c.has("new") {
		t.Error("the survivor follows another history")
	}
}

// TestRestoredInPart restores two members from different backups, and a third from none.
func TestRestoredInPart(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	for _, name := range []string{"a", "b", "c"} {
		g.initial[name] = []string{g.address()}
	}
	for _, name := range []string{"a", "b"} {
		config, batch := g.config(name), &backend.Batch{}
		check(t, os.Mkdir(config.Dir, 0o700))
		file, err := backend.Open(filepath.Join(config.Dir, "db"))
		check(t, err)
		batch.PutVersion(mvcc.NewVersion([]byte(name), nil, 2, 2, 0, 1, 0))
		check(t, errors.Join(file.Commit(batch, 0, 0), file.Close(), Begin(config)))
		g.start(config)
	}
	c := g.start(g.config("c"))
	g.ready("a", "c")
	if b := g.members["b"]; !c.has("a") || !b.has("b") || b.ClusterID() == c.ClusterID() {
		t.Error("members with different data form one cluster")
	}
}

func TestFeatureLevelIsAgreed(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b")
	g.wait("both have the same founding at this version's level", func() bool {
		a, b := g.members["a"].Cluster().Agreement, g.members["b"].Cluster().Agreement
		return a == b && a.Level == cluster.FeatureLevel && a.Founding.ID != 0
	})
}

func TestUnknownEntryStops(t *testing.T) {
	entry := func(data []byte) func(*Server) error {
		return func(s *Server) error { return s.replica.Propose([][]byte{data}) }
	}
	write, err := proto.Marshal(&etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte("a")}})
	check(t, err)
	v2, err := proto.Marshal(v2store.Wrap(&v2store.Request{Op: 99, Path: "/a"}))
	check(t, err)
	change, err := cluster.Change{Steps: []cluster.Step{{Verb: "witness"}}}.Raft()
	check(t, err)
	field := protowire.AppendString(protowire.AppendTag(nil, 7777, protowire.BytesType), "new")
	for name, propose := range map[string]func(*Server) error{
		"request": entry(field), "extended request": entry(slices.Concat(write, field)), "v2 operation": entry(v2),
		"membership change": func(s *Server) error { return s.replica.ProposeMembers(change) },
	} {
		t.Run(name, func(t *testing.T) {
			g := readyGroup(t, nil, "a")
			a := g.members["a"]
			g.wait("the loop is idle", func() bool {
				return a.take(func() { check(t, errors.Join(propose(a.Server), entry(write)(a.Server))) })
			})
			for range 2 { // a restart does not skip it either
				g.wait("the member stops", func() bool { return closed(a.Done()) })
				if err := a.halt(); err == nil || !strings.Contains(err.Error(), "upgrade this member") || a.has("a") {
					t.Fatal(err)
				}
				a = g.start(a.config)
			}
		})
	}
}

func TestMembersLeftOutByRecoveryRefuseWrites(t *testing.T) {
	t.Parallel()
	g := readyGroup(t, nil, "a", "b", "c")
	g.kill("a", "b", "c")
	_, err := Recover(g.members["a"].config)
	check(t, err)
	for _, name := range []string{"a", "b", "c"} {
		g.start(g.members[name].config)
	}
	g.wait("the stale side refuses writes", func() bool { return errors.Is(g.members["b"].try(t, "key", 1), rpctypes.ErrGRPCCorrupt) })
	g.write(g.members["a"], "key")
}
