package authority

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// A fixture is a real store with a cluster in it. The clock and the store's members are stand-ins.
type fixture struct {
	Authority
	t       *testing.T
	ctx     context.Context
	now     time.Time
	members *members
	nodes   int
	first   *member // the founder
}

// A member is what a node keeps on its disk. A copy of it is a copy of the disk.
type member struct {
	key, next *ecdsa.PrivateKey
	request   Request
	grant     Grant
}

// each runs the cases against one store, in which each gets a new cluster with so many replicas.
func each(t *testing.T, replicas int, cases map[string]func(*fixture)) {
	store := storetest.Start(t).Client()
	for name, run := range cases {
		t.Run(name, func(t *testing.T) { run(found(t, store, replicas)) })
	}
}

func found(t *testing.T, store *clientv3.Client, replicas int) *fixture {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	f := &fixture{t: t, ctx: ctx, now: time.Now(), members: &members{}}
	f.Authority = Authority{Store: store, Now: func() time.Time { return f.now }}
	store.Cluster = f.members
	f.members.list = []*etcdserverpb.Member{{ID: 1, Name: "n1"}}
	f.first = f.newMember()
	ca := get(pki.NewCA(nil))
	r := f.first.request
	g := Grant{
		Node:     registry.Node{Name: r.Name, Address: r.Address, Replica: true, ID: f.first.id(), MachineID: r.MachineID},
		Settings: registry.Settings{MaxReplicas: replicas, CertLifetime: time.Hour, Replicas: map[string]netip.Addr{r.Name: r.Address}},
		Trust:    registry.Trust{Serial: 1, CAs: pki.Encode(ca.Cert)},
	}
	f.must(f.Found(ctx, ca, g, nil))
	f.first.request.Member = true
	f.must(f.ask(f.first, nil))
	return f
}

// get is for calls that fail only if the test itself is broken.
func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errOf[T any](_ T, err error) error { return err }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) check(ok bool, format string, args ...any) {
	f.t.Helper()
	if !ok {
		f.t.Errorf(format, args...)
	}
}

func (f *fixture) fails(err error, reason string) {
	f.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		f.t.Errorf("got %v, want an error with %q", err, reason)
	}
}

func (f *fixture) refused(err error, kind Kind, reason string) {
	f.t.Helper()
	f.fails(err, reason)
	if refusal, ok := errors.AsType[*Refusal](err); !ok || refusal.Kind != kind {
		f.t.Errorf("got %#v, want a refusal of the kind %s", err, kind)
	}
}

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

func (f *fixture) newMember() *member {
	f.nodes++
	return &member{key: get(pki.NewKey()), request: Request{
		Name: fmt.Sprint("n", f.nodes), Address: address(f.nodes), MachineID: fmt.Sprintf("%032x", f.nodes), BootID: "boot",
	}}
}

func (m *member) id() string { return get(pki.KeyID(&m.key.PublicKey)) }

func (m *member) copy() *member {
	disk := *m
	return &disk
}

// rekeying makes the member offer a next key.
func (m *member) rekeying() *member {
	m.next = get(pki.NewKey())
	return m
}

const (
	forReplicas = false
	forWatchers = true
)

func (f *fixture) token(watchOnly bool) *token.Token {
	t := get(f.NewToken(f.ctx, time.Hour, Ticket{Uses: 1, WatchOnly: watchOnly}))
	return &t
}

// ask does what a node does with a grant. It fails the test if the CA's key goes to a node that is no replica.
func (f *fixture) ask(m *member, t *token.Token) error {
	f.t.Helper()
	binding, r := []byte("connection"), m.request
	if r.Time.IsZero() {
		r.Time = f.now
	}
	if t != nil {
		r.Token, r.Proof = t.ID(), t.Key().Prove(NodeSide, binding)
	}
	if m.next != nil {
		r.Next = get(Offer(m.next, binding))
	}
	g, err := f.Enroll(f.ctx, r, &m.key.PublicKey, binding)
	if err != nil {
		f.check(g.CA+g.NodeCert+g.ApplicationCert == "", "a refusal came with a key or certificate")
		return err
	}
	f.check(g.Node.Replica == (g.CA != ""), "%s: replica %t, but the CA is %.30q", g.Node.Name, g.Node.Replica, g.CA)
	if g.Node.ID != m.id() {
		m.key = m.next
	}
	if !g.Node.Replica {
		f.check(m.key.PublicKey.Equal(pki.Certificates(g.NodeCert)[0].PublicKey), "%s has a certificate for another key", g.Node.Name)
	}
	m.next, m.grant = nil, g
	m.request.Name, m.request.Member, m.request.Moves, m.request.Replica = g.Node.Name, true, g.Node.Moves, g.Node.Replica
	m.request.Certificate = g.NodeCert
	if g.Node.Replica {
		m.request.Certificate = get(get(pki.ParseCA(g.CA)).Issue(Subject(g.Node, layout.Replica), &m.key.PublicKey, f.now, time.Hour))
	}
	return nil
}

func (f *fixture) join(watchOnly bool) *member {
	f.t.Helper()
	m := f.newMember()
	f.must(f.ask(m, f.token(watchOnly)))
	return m
}

func (f *fixture) setLive(m *member, bootID string) {
	lease := get(f.Store.Grant(f.ctx, 600))
	get(f.Store.Put(f.ctx, layout.Live+m.request.Name, `{"bootID":"`+bootID+`"}`, clientv3.WithLease(lease.ID)))
}

func (f *fixture) state() snapshot { return get(f.read(f.ctx)) }

func (f *fixture) has(name string) bool { return get(f.Store.Get(f.ctx, layout.Nodes+name)).Count > 0 }

// backup returns a function that takes the keys back to now. Time passes on both sides of it.
func (f *fixture) backup() (restore func()) {
	saved := get(f.Store.Get(f.ctx, layout.Root, clientv3.WithPrefix()))
	f.now = f.now.Add(time.Second)
	return func() {
		get(f.Store.Delete(f.ctx, layout.Root, clientv3.WithPrefix()))
		var puts []clientv3.Op
		for _, kv := range saved.Kvs {
			puts = append(puts, clientv3.OpPut(string(kv.Key), string(kv.Value)))
		}
		get(f.Store.Txn(f.ctx).Then(puts...).Commit())
		f.now = f.now.Add(time.Second)
	}
}

// rekey runs Rekey while the members respond to it.
func (f *fixture) rekey(running ...*member) (down []string) {
	f.t.Helper()
	for _, m := range running {
		f.setLive(m, "boot")
	}
	down, err := f.Rekey(f.waiting(func() {
		for _, m := range running {
			f.must(f.ask(m.rekeying(), nil))
		}
	}))
	f.must(err)
	return down
}

// remedy is `ca rotate --retire`.
func (f *fixture) remedy(running ...*member) (down []string) {
	f.t.Helper()
	down = f.rekey(running...)
	get(f.Rotate(f.ctx, true))
	for _, m := range running {
		f.must(f.ask(m, nil))
	}
	return down
}

// members stands in for the store's list of members.
type members struct {
	clientv3.Cluster
	list []*etcdserverpb.Member
}

func (m *members) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	return &clientv3.MemberListResponse{Members: slices.Clone(m.list)}, nil
}

func (m *members) MemberAddAsLearner(_ context.Context, urls []string) (*clientv3.MemberAddResponse, error) {
	m.list = append(m.list, &etcdserverpb.Member{ID: rand.Uint64(), Name: urls[0], PeerURLs: urls, IsLearner: true})
	return nil, nil
}

func (m *members) MemberUpdate(_ context.Context, id uint64, urls []string) (*clientv3.MemberUpdateResponse, error) {
	m.list[slices.IndexFunc(m.list, func(o *etcdserverpb.Member) bool { return o.ID == id })].PeerURLs = urls
	return nil, nil
}

func (m *members) MemberRemove(_ context.Context, id uint64) (*clientv3.MemberRemoveResponse, error) {
	m.list = slices.DeleteFunc(m.list, func(o *etcdserverpb.Member) bool { return o.ID == id })
	return nil, nil
}
