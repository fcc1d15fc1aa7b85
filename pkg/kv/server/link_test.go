package server

import (
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// intercept puts a function before a member's peer handler. It returns whether the request goes on.
type intercept func(http.ResponseWriter, *http.Request) bool

func (g *group) startBehind(config Config, before intercept) *node {
	g.t.Helper()
	s, err := Start(config)
	check(g.t, err)
	l, err := net.Listen("tcp", strings.TrimPrefix(config.PeerURLs[0], "http://"))
	check(g.t, err)
	handler := s.PeerHandler()
	n := &node{Server: s, config: config, peers: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before(w, r) {
			handler.ServeHTTP(w, r)
		}
	})}}
	go func() { _ = n.peers.Serve(l) }()
	g.members[config.Name] = n
	return n
}

// addLearner starts a new member, which needs a snapshot, behind an intercept.
func (g *group) addLearner(name string, before intercept) *node {
	leader := g.leader()
	g.initial[name] = []string{g.address()}
	_, err := leader.AddMember(g.t.Context(), &etcdserverpb.MemberAddRequest{PeerURLs: g.initial[name], IsLearner: true})
	check(g.t, err)
	config := g.config(name)
	config.Existing, config.Heartbeat, config.Election = true, leader.config.Heartbeat, leader.config.Election
	return g.startBehind(config, before)
}

// counting counts the requests for a path.
func counting(path string, count *atomic.Int32) intercept {
	return func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == path {
			count.Add(1)
		}
		return true
	}
}

func fill(t *testing.T, n *node, megabytes int) {
	for i := range megabytes {
		check(t, n.try(t, "big"+string(rune('a'+i)), 1<<20))
	}
}
