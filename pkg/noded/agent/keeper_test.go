package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/firewall"
)

func newTrust(ca *pki.CA) registry.Trust {
	return get(trust.Seal(registry.Trust{Serial: 1, CAs: pki.Encode(ca.Cert)}, ca))
}

// watcher returns the keeper of a node without certificates, and its cluster, whose replica is on loopback.
func watcher(t *testing.T) (fixture, *keeper, authority.Authority) {
	cluster, ca, key := authority.New(storetest.Start(t).Client()), get(pki.NewCA(nil)), get(pki.NewKey())
	replica := registry.Node{Name: "a", Replica: true, Address: netip.AddrFrom4([4]byte{127, 1 + rand.N[byte](254), rand.N[byte](255), 1})}
	s := local.State{
		Node:     registry.Node{Name: "c", Address: host(3), ID: get(pki.KeyID(&key.PublicKey)), MachineID: strings.Repeat("c", 32)},
		Settings: registry.Settings{MaxReplicas: 1, CertLifetime: time.Hour, Replicas: map[string]netip.Addr{"a": replica.Address}},
		Trust:    newTrust(ca),
	}
	f := newFixture(t, s)
	f.Store = cluster.Store
	f.write(local.KeyFile, get(pki.EncodeKey(key)))
	f.must(cluster.Found(t.Context(), ca, authority.Grant{Node: replica, Settings: s.Settings, Trust: s.Trust}, nil))
	get(f.Store.Put(t.Context(), layout.Nodes+"c", string(get(json.Marshal(s.Node)))))

	text := get(ca.IssuePair(authority.Subject(replica, layout.Replica), time.Now(), time.Hour))
	pair := get(tls.X509KeyPair([]byte(text), []byte(text)))
	server := enroll.Server{Authority: cluster, Log: f.Log, Certificate: func() (*tls.Certificate, error) { return &pair, nil }}
	listener := get(net.Listen("tcp", fmt.Sprint(replica.Address, ":", layout.JoinPort)))
	f.start(func(ctx context.Context) { _ = server.Serve(ctx, listener) }) // it fails when the test ends
	return f, &keeper{agent: f.agent, env: f.Env, stored: newCell[*stored](nil)}, cluster
}

func (f fixture) follow(k *keeper) {
	f.start(func(ctx context.Context) { _ = k.follow(ctx, f.Env) }) // a failure leaves the test waiting
}

func TestARevocationReachesTheNodesServers(t *testing.T) {
	f, k, cluster := watcher(t)
	get(cluster.Issue(t.Context(), "alice", layout.Operator, time.Hour))
	id := get(cluster.Credentials(t.Context()))[0].ID
	get(cluster.Revoke(t.Context(), id))
	get(registry.Change(t.Context(), f.Store, "c", func(n *registry.Node) error { return n.Grant(registry.Labels{"a": "b"}, nil) }))
	f.must(os.Remove(f.Root.Path(local.KeyFile))) // so that no grant brings the news
	f.write("/etc/corebox/kvd.env", "KVD_NAME=a")
	f.follow(k)
	f.start(k.run)
	f.awaitProblem("membership", true)
	await(f.state, func(s local.State) bool { return len(s.Trust.Revoked) > 0 })
	node, _ := f.Node()
	_, revoked := f.trust().Revoked[id]
	if policy := get(os.ReadFile(f.Root.Path(local.PolicyFile))); !revoked || !strings.Contains(string(policy), id) || node.Granted["a"] != "b" {
		t.Errorf("the node has the record %+v and the policy %s", node, policy)
	}
}

func TestAKeeperRenewsUntilTheNodeIsRemoved(t *testing.T) {
	f, k, cluster := watcher(t)
	f.session.set(&Session{})
	tend := func() bool { return k.tend(t.Context(), get(f.Root.State()), nil) }
	if !tend() || k.Due(get(f.Root.State())) || tend() {
		t.Fatal("it does not renew missing certificates, just once")
	}

	f.must(os.Remove(f.Root.Path(local.NodeFile)))
	get(registry.Change(t.Context(), f.Store, "c", func(n *registry.Node) error {
		n.Leaving = true
		return nil
	}))
	if tend() || get(f.Root.State()).Expelled != "" {
		t.Fatal("a refusal that may pass has expelled the node")
	}
	f.awaitProblem("renewal", true)

	get(cluster.Remove(t.Context(), "c"))
	k.attempts.next = time.Now().Add(time.Hour)
	if tend() {
		t.Error("it asks again without a pause")
	}
	k.attempts.next = time.Time{}
	tend()
	if get(f.Root.State()).Expelled == "" {
		t.Fatal("a removed node stays a member")
	}
	k.run(t.Context()) // returns, so that the components stop
}

func TestAStoreWithoutTheClustersKeysIsReportedAndNotFollowed(t *testing.T) {
	f, k, _ := watcher(t)
	f.follow(k)
	await(k.stored, func(s *stored) bool { return s != nil })
	own, foreign := get(json.Marshal(f.trust())), get(json.Marshal(newTrust(get(pki.NewCA(nil)))))
	reply := get(f.Store.Put(t.Context(), layout.Trust, string(foreign)))
	f.awaitProblem(keysTopic, true)
	if seen, _ := k.stored.get(); seen != nil {
		t.Errorf("the node follows %+v", seen)
	}
	get(f.Store.Put(t.Context(), layout.Trust, string(own)))
	f.awaitProblem(keysTopic, false)
	if upToDate(t.Context(), f.Env, reply.Header.Revision) {
		t.Error("an outdated reading counts as damage")
	}
}

func TestTheFirewallLosesARemovedNode(t *testing.T) {
	f, _, _ := watcher(t)
	members := newCell[[]firewall.Member](nil)
	f.start(func(ctx context.Context) { followMembers(ctx, f.Env, members) })
	await(members, func(list []firewall.Member) bool { return len(list) == 2 })
	get(f.Store.Delete(t.Context(), layout.Nodes+"a"))
	await(members, func(list []firewall.Member) bool { return len(list) == 1 && list[0].Address == f.Address })
}
