package server

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A group is several members in this process, which speak over loopback.
type group struct {
	t       *testing.T
	dir     string
	initial map[string][]string
	members map[string]*node
}

type node struct {
	*Server
	config Config
	peers  *http.Server
}

func newGroup(t *testing.T, names ...string) *group {
	need.Long(t)
	g := &group{t: t, dir: t.TempDir(), initial: map[string][]string{}, members: map[string]*node{}}
	for _, name := range names {
		g.initial[name] = []string{g.address()}
	}
	for _, name := range names {
		g.start(g.config(name))
	}
	t.Cleanup(func() {
		for _, n := range g.members {
			n.halt()
		}
	})
	return g
}

// hosts counts the loopback addresses that members have been given.
var hosts atomic.Uint32

// address returns a URL where nobody listens. Its host is used only once, so the port stays free.
func (g *group) address() string {
	n := hosts.Add(1)
	l, err := net.Listen("tcp", fmt.Sprintf("127.77.%d.%d:0", byte(n>>8), byte(n)))
	if err != nil {
		g.t.Fatal(err)
	}
	defer l.Close()
	return "http://" + l.Addr().String()
}

func (g *group) config(name string) Config {
	log := logrus.New()
	log.SetOutput(io.Discard)
	if testing.Verbose() {
		log.SetOutput(os.Stderr)
		log.SetLevel(logrus.DebugLevel)
	}
	return Config{
		Dir: filepath.Join(g.dir, name), Name: name, PeerURLs: g.initial[name], ClientURLs: []string{"http://" + name},
		InitialCluster: maps.Clone(g.initial), Heartbeat: 20 * time.Millisecond, Election: 200 * time.Millisecond, Log: log.WithField("member", name),
	}
}

func (g *group) start(config Config) *node {
	g.t.Helper()
	s, err := Start(config)
	if err != nil {
		g.t.Fatal(err)
	}
	l, err := net.Listen("tcp", config.PeerURLs[0][len("http://"):])
	if err != nil {
		g.t.Fatal(err)
	}
	n := &node{Server: s, config: config, peers: &http.Server{Handler: s.PeerHandler()}}
	go n.peers.Serve(l)
	g.members[config.Name] = n
	return n
}

func (n *node) halt() error {
	n.peers.Close()
	return n.Stop()
}

func (g *group) leader() *node {
	g.t.Helper()
	for {
		for _, n := range g.members {
			select {
			case <-n.Done():
				continue
			default:
			}
			if _, err := n.Read(g.t.Context()); err != nil {
				continue
			}
			for _, other := range g.members {
				if other.ID() == n.Leader() {
					return other
				}
			}
		}
	}
}

func (g *group) wait(what string, until func() bool) {
	g.t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	for !until() {
		if time.Now().After(deadline) {
			g.t.Fatalf("not within 20 s: %s", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// TestThree writes through every member, and reads it from every other.
func TestThree(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	for i, writer := range slices.Sorted(maps.Keys(g.members)) {
		put(t, g.members[writer].Server, writer, "value")
		for name, reader := range g.members {
			view, err := reader.Read(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if v, _ := view.Get([]byte(writer), 0); v == nil || view.Rev != int64(i+2) {
				t.Errorf("%s does not see what %s wrote at revision %d", name, writer, view.Rev)
			}
		}
	}
	for name, n := range g.members {
		if err := n.timePeers(t.Context()); err != nil {
			t.Error(err)
		}
		for _, m := range n.Members() {
			var seen strings.Builder
			out := metrics.NewWriter(&seen)
			out.Histogram("trip", "", n.Measures().RoundTrip(m.ID))
			out.Flush()
			if m.ID != n.ID() && strings.Contains(seen.String(), "trip_count 0") {
				t.Errorf("%s does not know how far %s is", name, m.Name)
			}
		}
		<-n.Ready()
		if m := n.Cluster().Member(n.ID()); m.Name != name || m.ClientURLs[0] != "http://"+name {
			t.Errorf("%s is published as %v", name, m)
		}
	}
	grant := &etcdserverpb.InternalRaftRequest{LeaseGrant: &etcdserverpb.LeaseGrantRequest{ID: 5, TTL: 100}}
	if _, err := g.members["a"].Do(t.Context(), grant); err != nil {
		t.Fatal(err)
	}
	for name, n := range g.members {
		if ttl, err := n.Renew(t.Context(), 5); ttl != 100 || err != nil {
			t.Errorf("%s renews to %d, %v", name, ttl, err)
		}
		if _, err := n.Renew(t.Context(), 6); !errors.Is(err, rpctypes.ErrGRPCLeaseNotFound) {
			t.Errorf("%s renews what is not there: %v", name, err)
		}
		if resp, err := n.TimeToLive(t.Context(), 5, true); err != nil || resp.GrantedTTL != 100 || resp.TTL < 90 {
			t.Errorf("%s says %v, %v", name, resp, err)
		}
	}
}

// TestLeaderGoes stops one leader after the other.
func TestLeaderGoes(t *testing.T) {
	g := newGroup(t, "a", "b", "c")
	for i := range 3 {
		leader := g.leader()
		put(t, leader.Server, fmt.Sprint(i), "")
		if err := leader.halt(); err != nil {
			t.Fatal(err)
		}
		other := g.leader()
		if v, _ := other.View().Get([]byte(fmt.Sprint(i)), 0); v == nil {
			t.Errorf("the write %d is lost", i)
		}
		g.start(leader.config)
	}
}

// TestJoin adds a learner, which gets the whole store as a snapshot.
func TestJoin(t *testing.T) {
	g := newGroup(t, "a")
	a := g.members["a"].Server
	for i := range 100 {
		put(t, a, fmt.Sprint(i), "value")
	}
	g.initial["b"] = []string{g.address()}
	config := g.config("b")
	config.Existing = true
	if _, err := Start(config); err == nil {
		t.Fatal("a member that was not added joins")
	}
	if _, err := a.AddMember(t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial["b"], IsLearner: true}); err != nil {
		t.Fatal(err)
	}
	b := g.start(config)
	view, err := b.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if n, _ := view.Count(nil, nil, 0); n != 100 || !b.Status().IsLearner {
		t.Errorf("%d keys have come; %+v", n, b.Status())
	}
}
