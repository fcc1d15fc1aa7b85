package join

import (
	"context"
	"crypto/tls"
	"errors"
	"net/netip"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/enroll"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// A cluster has one replica, whose join port is at peerAddress.
type cluster struct {
	authority.Authority
	ctx context.Context
}

func startCluster(n *node, ticket *authority.Ticket) cluster {
	c := cluster{authority.New(storetest.Start(n.t).Client()), n.ctx}
	ca := get(pki.NewCA(nil))
	founder := registry.Node{Name: "peer", Address: netip.MustParseAddr(peerAddress), Replica: true, ID: "peer"}
	n.must(c.Found(n.ctx, ca, authority.Grant{
		Node: founder, Trust: get(trust.Seal(registry.Trust{Serial: 1, CAs: pki.Encode(ca.Cert)}, ca)),
		Settings: registry.Settings{MaxReplicas: 1, CertLifetime: time.Hour, Replicas: map[string]netip.Addr{founder.Name: founder.Address}},
	}, ticket))
	server := enroll.Server{Authority: c.Authority, Log: n.Log, Certificate: func() (*tls.Certificate, error) {
		ca := get(registry.ReadCA(n.ctx, c.Store))
		text := get(ca.IssuePair(authority.Subject(founder, layout.Replica), time.Now(), time.Hour))
		pair, err := tls.X509KeyPair([]byte(text+pki.Encode(ca.Cert)), []byte(text))
		return &pair, err
	}}
	listener := n.listen(layout.JoinPort)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(n.ctx, listener) }) // it fails when the test ends
	n.t.Cleanup(serving.Wait)
	return c
}

func (c cluster) token() token.Token {
	return get(c.NewToken(c.ctx, time.Hour, authority.Ticket{Uses: 1, WatchOnly: true}))
}

func (c cluster) trust() registry.Trust { return get(registry.ReadKeys(c.ctx, c.Store)).Trust }

// joined returns a watcher and its cluster.
func joined(t *testing.T) (*node, cluster) {
	n := newNode(t)
	c := startCluster(n, nil)
	get(n.store().Put(n.ctx, layout.Updates+"lock", "")) // every node has it
	n.must(n.Join(n.ctx, c.token(), Options{}))
	return n, c
}

func (n *node) renew() error { return n.Renew(n.ctx, n.state(), []string{peerAddress}) }

func TestJoiningSetsTheNodesKeysAsideOnlyIfAsked(t *testing.T) {
	n := newNode(t)
	valid := startCluster(n, nil).token()
	get(n.store().Put(n.ctx, "/own", ""))
	n.fails(n.Join(n.ctx, valid, Options{}), "has 1 key(s)")
	n.holds("")

	n.put(foundingFile, "null")
	n.fails(n.Join(n.ctx, valid, Options{Name: "peer", SetAside: true}), "is taken")
	n.put("/proc/sys/kernel/hostname", "peer")
	n.must(n.Join(n.ctx, valid, Options{SetAside: true}))
	n.holds(watcherFiles)
	n.keeps("before-join")
	if s := n.state(); s.Node.Name != "peer-aaaaaaaa" || s.Token != valid.ID() || n.Due(s) {
		t.Errorf("got %+v", s)
	}
}

func TestAFailedJoinLeavesTheNodeAlone(t *testing.T) {
	n := newNode(t)
	c := startCluster(n, nil)
	altered, elsewhere := c.token(), c.token()
	altered.Uses++
	elsewhere.Peers = []string{lostAddress}
	if err := n.Join(n.ctx, altered, Options{}); !errors.As(err, new(*authority.Refusal)) {
		t.Errorf("an altered token: %v", err)
	}
	if err := n.Join(n.ctx, elsewhere, Options{}); !errors.As(err, new(UnreachableError)) {
		t.Errorf("a peer that is down: %v", err)
	}
	n.holds("node.key")
	n.called("start kvd, start kvd")

	// An attempt got this far, and the operator has removed it.
	interrupted := c.token()
	request := authority.Request{Name: "web-1", Address: netip.MustParseAddr(ownAddress), MachineID: n.machineID()}
	get(enroll.Client{Key: get(n.key()), Token: &interrupted, Now: time.Now}.Ask(n.ctx, []string{joinPort(peerAddress)}, request))
	get(c.Remove(n.ctx, "web-1"))
	n.fails(n.Join(n.ctx, c.token(), Options{}), "was removed")
	n.holds("")
}

func TestAFounderJoinsItsClusterIfThatRuns(t *testing.T) {
	n := newNode(t)
	founding := get(token.Founding([]string{ownAddress, peerAddress}, 1, time.Now().Add(time.Hour)))
	c := startCluster(n, authority.TicketOf(founding))
	n.must(n.Join(n.ctx, founding, Options{}))
	if n.state().Trust.CAs != c.trust().CAs {
		t.Error("it has founded a second cluster")
	}
}

func TestATokenOnAMember(t *testing.T) {
	n, c := joined(t)
	foreign, revoked := c.token(), c.token()
	foreign.CA[0]++
	n.must(c.RevokeToken(n.ctx, revoked.ID()))
	n.fails(n.Join(n.ctx, revoked, Options{}), "was revoked")
	n.update(func(s *local.State) { s.Token = revoked.ID() })
	n.must(n.Join(n.ctx, revoked, Options{})) // as it stays in cluster.conf
	n.update(func(s *local.State) { s.Token = "" })
	n.fails(n.Join(n.ctx, c.token(), Options{Name: "other"}), "in the cluster as web-1")
	n.put(local.ReportFile, `{"phase":"connected"}`)
	n.must(n.Join(n.ctx, revoked, Options{}))
	n.fails(n.Join(n.ctx, foreign, Options{}), "not that cluster's")

	// It lets a node back in that was down during `ca rotate --retire`.
	before := n.state().Node.ID
	c.askForNewKeys()
	get(c.Rotate(n.ctx, true))
	n.fails(n.renew(), "missed 'ca rotate --retire'")
	n.must(n.Join(n.ctx, c.token(), Options{}))
	if s := n.state(); s.Node.ID == before || n.read(local.CAFile) != c.trust().CAs {
		t.Errorf("it has kept its key or the CA: %+v", s)
	}
	n.holds(watcherFiles)
}

// askForNewKeys is a Rekey that waits for no node.
func (c cluster) askForNewKeys() {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	impatient := &clientv3.Client{KV: c.Store.KV, Cluster: cancelsOnList{c.Store.Cluster, cancel}}
	_, _ = authority.New(impatient).Rekey(ctx) // it fails when the wait ends
}

// cancelsOnList ends a wait for the nodes at its first look.
type cancelsOnList struct {
	clientv3.Cluster
	cancel func()
}

func (c cancelsOnList) MemberList(ctx context.Context, options ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	c.cancel()
	return c.Cluster.MemberList(ctx, options...)
}

func TestARenewalReplacesTheKeyOnRequest(t *testing.T) {
	n, c := joined(t)
	before := n.state().Node.ID
	c.askForNewKeys()
	n.update(func(s *local.State) { s.Trust = c.trust() })
	n.must(n.renew())
	if id := n.state().Node.ID; id == before || id != n.idOf(local.KeyFile) {
		t.Errorf("the node has the key %s", id)
	}
	n.holds(watcherFiles)
}

func TestAWatcherTakesASeatOnlyWithoutOldData(t *testing.T) {
	n := newNode(t)
	c := startCluster(n, nil)
	n.must(n.Join(n.ctx, get(c.NewToken(n.ctx, time.Hour, authority.Ticket{Uses: 1})), Options{}))
	get(c.Configure(n.ctx, func(s *registry.Settings) { s.MaxReplicas++ }))
	n.put(local.StoreEnvFile, "")
	for _, replica := range []bool{asWatcher, asReplica} {
		n.must(n.renew())
		if n.state().Node.Replica != replica || n.exists(local.SignerFile) != replica {
			t.Errorf("want a replica: %t; got %+v", replica, n.state().Node)
		}
		n.must(n.remove(local.StoreEnvFile))
	}
}

func TestARenewalRemindsARestoredStore(t *testing.T) {
	n, c := joined(t)
	restored := get(c.Store.Get(n.ctx, layout.Trust)).Kvs[0]
	stolen := c.token().ID()
	n.must(c.RevokeToken(n.ctx, stolen))
	n.must(n.renew())
	get(c.Store.Put(n.ctx, layout.Trust, string(restored.Value)))
	get(c.Store.Delete(n.ctx, layout.Nodes+"web-1"))
	n.must(n.renew())
	if _, revoked := c.trust().Revoked[stolen]; !revoked || n.state().Trust.Serial != c.trust().Serial {
		t.Errorf("the store has %+v", c.trust())
	}
	n.holds(watcherFiles)

	// A store from before the node's new CA refuses it at first.
	ca := get(c.Store.Get(n.ctx, layout.CAKeys)).Kvs[0]
	get(c.Rotate(n.ctx, true))
	n.must(n.renew())
	get(c.Store.Txn(n.ctx).Then(clientv3.OpPut(layout.Trust, string(restored.Value)), clientv3.OpPut(layout.CAKeys, string(ca.Value))).Commit())
	_ = n.renew() // the store's next CA may be foreign to it too
	if len(c.trust().Retired) == 0 {
		t.Error("the store still signs with a retired CA")
	}

}
