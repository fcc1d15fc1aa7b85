package server

import (
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/cluster"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readyGroup is newGroup with changed configurations, and waits until all members serve.
func readyGroup(t *testing.T, change func(*Config), names ...string) *group {
	g := newGroup(t)
	for _, name := range names {
		g.initial[name] = []string{g.address()}
	}
	for _, name := range names {
		config := g.config(name)
		config.Heartbeat, config.Election = 50*time.Millisecond, 500*time.Millisecond
		if change != nil {
			change(&config)
		}
		g.start(config)
	}
	g.ready(names...)
	return g
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func (g *group) ready(names ...string) {
	g.t.Helper()
	for _, name := range names {
		g.wait(name+" is ready", func() bool { return closed(g.members[name].Ready()) })
	}
}

// grow adds members through a, and waits until all of them vote.
func (g *group) grow(names ...string) {
	a := g.members["a"]
	for _, name := range names {
		g.initial[name] = []string{g.address()}
		_, err := a.AddMember(g.t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial[name]})
		check(g.t, err)
		config := g.config(name)
		config.Existing, config.Policy, config.Heartbeat, config.Election = true, a.config.Policy, a.config.Heartbeat, a.config.Election
		g.start(config)
	}
	g.ready(names...)
	g.voters(len(g.members))
}

// voters waits until all members have a configuration with so many voters that is not joint.
func (g *group) voters(want int) {
	for name, n := range g.members {
		g.wait(name+" has the final configuration", func() (done bool) {
			check(g.t, n.call(g.t.Context(), func() { done = len(n.members.Voters) == want && len(n.members.VotersOutgoing) == 0 }))
			return done
		})
	}
}

// kill stops members without a handover.
func (g *group) kill(names ...string) {
	for _, name := range names {
		g.members[name].stop()
	}
	for _, name := range names {
		check(g.t, g.members[name].halt())
	}
}

func (n *node) try(t *testing.T, key string, size int) error {
	_, err := n.Do(t.Context(), &etcdserverpb.InternalRaftRequest{Put: &etcdserverpb.PutRequest{Key: []byte(key), Value: make([]byte, size)}})
	return err
}

// write repeats a put through elections.
func (g *group) write(n *node, key string) {
	g.t.Helper()
	g.wait("a write succeeds", func() bool { return n.try(g.t, key, 1) == nil })
}

func (n *node) has(key string) bool {
	v, _ := n.View().Get([]byte(key), 0)
	return v != nil
}

func voting(voters int) func(*Config) {
	return func(c *Config) { c.Policy = cluster.Policy{Voters: voters, Away: time.Hour} }
}
