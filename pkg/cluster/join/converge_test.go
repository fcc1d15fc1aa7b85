package join

import (
	"context"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const asWatcher, asReplica = false, true

// newMember returns a node that has the files of a member, but no store and no peers.
func newMember(t *testing.T, replica bool) *node {
	n := newNode(t)
	n.mockStore = true
	n.must(os.MkdirAll(n.Root.Path(local.Dir), 0o755))
	ca, key, address := get(pki.NewCA(nil)), get(n.key()), netip.MustParseAddr(ownAddress)
	g := authority.Grant{
		Node:     registry.Node{Name: "n1", Address: address, Replica: replica, ID: n.idOf(local.KeyFile)},
		Settings: registry.Settings{MaxReplicas: 3, CertLifetime: time.Hour, Replicas: map[string]netip.Addr{"n2": netip.MustParseAddr(lostAddress)}},
		Trust:    get(trust.Seal(registry.Trust{Serial: 5, CAs: pki.Encode(ca.Cert)}, ca)),
		CA:       get(ca.Encode()),
	}
	g.NodeCert = get(ca.Issue(authority.Subject(g.Node, layout.Node), &key.PublicKey, time.Now(), time.Hour))
	g.ApplicationCert = get(ca.Issue(authority.Subject(g.Node, layout.Application), &key.PublicKey, time.Now(), time.Hour))
	get(n.accept(local.State{}, g))
	n.update(nil)
	n.called(map[bool]string{asWatcher: "restart kvd", asReplica: "restart kvd, restart kvd"}[replica])
	return n
}

func (n *node) update(edit func(*local.State)) {
	n.t.Helper()
	n.must(errOf(n.Update(n.ctx, edit)))
}

func TestADemotedNodeGivesUpTheCAsKeyAndItsStore(t *testing.T) {
	n := newMember(t, asReplica)
	n.put(dataDir+"/db", "")
	n.update(nil)
	n.fail("restart kvd.service")
	n.fails(errOf(n.Update(n.ctx, func(s *local.State) { s.Node.Replica = false })), "systemctl restart")
	if !n.exists(dataDir + "/db") {
		t.Fatal("the store was moved while kvd ran")
	}
	n.fail("")
	n.update(nil)
	n.called("restart kvd")
	n.keeps("before-demotion")
	n.holds("ca.crt kubernetes/ca.crt no-kvd node.key node.pem policy.json state.json")
}

func TestAnExpelledNodeGivesUpItsKeysEvenIfKvdDoesNotStop(t *testing.T) {
	n := newMember(t, asReplica)
	n.put(takeoverFile, "{}")
	n.fail("restart kvd.service")
	n.fails(errOf(n.Update(n.ctx, func(s *local.State) { s.Expelled = "removed" })), "systemctl restart")
	n.holds("ca.crt kubernetes/ca.crt kvd.env no-kvd node.key node.pem policy.json restart-kvd state.json takeover.json")
	n.fail("")
	n.update(nil)
	n.called("restart kvd")
	n.fails(n.Init(n.ctx, Options{}, registry.Settings{}), "nodectl leave")
}

func TestANodesOwnStoreIsSetAsideUnlessItFoundsTheCluster(t *testing.T) {
	n := newMember(t, asWatcher)
	n.put(dataDir+"/db", "its own keys")
	n.put(foundingFile, "")
	require.NoError(t, n.converge(n.ctx, n.state()))
	require.True(t, n.exists(dataDir+"/db"))

	require.NoError(t, n.remove(foundingFile))
	require.NoError(t, n.converge(n.ctx, n.state()))
	n.keeps("before-join")
}

func TestKvdFollowsTheState(t *testing.T) {
	n := newMember(t, asReplica)
	n.update(func(s *local.State) {
		s.Replicas["n3"] = s.Node.Address
		s.Trust.Revoked = map[string]time.Time{"stolen": {}}
		s.Trust.CAs += pki.Encode(get(pki.NewCA(nil)).Cert)
	})
	n.called("")
	for file, want := range map[string]string{
		local.StoreEnvFile: "n3=https://" + ownAddress, local.PolicyFile: `"stolen"`, local.CAFile: n.state().Trust.CAs, local.KubernetesCAFile: n.state().Trust.CAs,
	} {
		if !strings.Contains(n.read(file), want) {
			t.Errorf("%s lacks %s", file, want)
		}
	}
	n.update(func(s *local.State) { s.Node.Address = s.Node.Address.Next() })
	n.called("restart kvd")
	n.holds(replicaFiles)
}

func TestWhoMayReadAReplicasCertificates(t *testing.T) {
	n := newMember(t, asReplica)
	n.put("/etc/group", "\n:x:6:\nkvd\nwheel:x:7:\nkvd:x:8:\ndocker:x:9:\n")
	before := n.read(local.OperatorFile)
	n.update(nil)
	for file, want := range map[string]struct {
		role layout.Role
		mode os.FileMode
		gid  uint32
	}{
		local.ReplicaFile: {layout.Replica, 0o640, 8}, local.EngineFile: {layout.Engine, 0o640, 9}, local.OperatorFile: {layout.Operator, 0o600, 0},
		local.KubernetesFile: {layout.Kubernetes, 0o600, 0}, local.NodeFile: {layout.Node, 0o600, 0},
	} {
		info, cert := get(os.Stat(n.Root.Path(file))), pki.Certificates(n.read(file))[0]
		if gid := info.Sys().(*syscall.Stat_t).Gid; info.Mode() != want.mode || gid != want.gid || !pki.HasRole(cert, want.role) {
			t.Errorf("%s: %v, group %d, %v", file, info.Mode(), gid, cert.Subject)
		}
	}
	if n.read(local.OperatorFile) != before {
		t.Error("a certificate was renewed early")
	}
}

func TestWhenCertificatesAreDue(t *testing.T) {
	n := newMember(t, asWatcher)
	if n.Due(n.state()) {
		t.Error("new certificates are due")
	}
	other := get(pki.NewCA(nil))
	for name, change := range map[string]func(*local.State){
		"half of the lifetime": func(s *local.State) { s.CertLifetime *= 2 },
		"a rotation":           func(s *local.State) { s.Trust.CAs = pki.Encode(other.Cert) + s.Trust.CAs },
		"a new key":            func(s *local.State) { s.Node.ID = "next" },
		"a move":               func(s *local.State) { s.Node.Address = s.Node.Address.Next() },
	} {
		s := n.state()
		change(&s)
		if !n.Due(s) {
			t.Errorf("none is due after %s", name)
		}
	}
	s := n.state()
	n.must(n.remove(local.ApplicationFile))
	if !n.Due(s) {
		t.Error("a missing certificate is not due")
	}
	s.Node.Replica, s.Trust.CAs = true, pki.Encode(other.Cert)
	for ahead, due := range map[time.Duration]bool{0: false, time.Hour: true} {
		n.put(local.NodeFile, get(other.IssuePair(authority.Subject(s.Node, layout.Node), time.Now().Add(ahead), time.Hour)))
		if n.Due(s) != due {
			t.Errorf("a replica's certificate that was issued %v ahead: want due %t", ahead, due)
		}
	}
}

func TestWhichKeyAGrantLeaves(t *testing.T) {
	n := newMember(t, asWatcher)
	accept := func(id string, current bool, serial int64) error {
		s := n.state()
		g := authority.Grant{Node: s.Node, Settings: s.Settings, Trust: s.Trust, Current: current}
		g.Node.ID, g.Trust.Serial = id, serial
		return errOf(n.accept(s, g))
	}
	keys := func(key, next string) {
		t.Helper()
		if got := [3]string{n.state().Node.ID, n.idOf(local.KeyFile), n.idOf(local.NextKeyFile)}; got != [3]string{key, key, next} {
			t.Errorf("got %q, want %q and %q", got, key, next)
		}
	}
	offer := func() string {
		get(n.client(n.state(), true))
		return n.idOf(local.NextKeyFile)
	}
	first, next := n.idOf(local.KeyFile), offer()
	n.fails(accept("another", true, 5), "behind")
	n.fails(accept(next, true, 4), "behind")
	n.must(accept(first, false, 5))
	n.update(func(*local.State) {})
	keys(first, next)
	if get(n.client(n.state(), false)).Next == nil {
		t.Error("a key that the cluster may have taken is not offered again")
	}
	n.must(accept(first, true, 5))
	keys(first, "")
	offer()
	n.update(func(s *local.State) { s.Trust.Rekey++ })
	keys(first, "")
	next = offer()
	n.must(accept(next, true, 5))
	keys(next, "")

	n.put(local.NextKeyFile, n.read(local.KeyFile))
	if get(n.client(n.state(), false)).Next != nil {
		t.Error("after an interrupted change, the node offers the key that it has")
	}
}

func TestATestimonyHasOnlyTheSignersKey(t *testing.T) {
	n := newMember(t, asReplica)
	if get(n.Testimony()).CA == nil {
		t.Error("it lacks the key")
	}
	n.put(local.SignerFile, get(get(pki.NewCA(nil)).Encode()))
	if get(n.Testimony()).CA != nil {
		t.Error("it has the key of another CA")
	}
}

func TestUpdatedUsesTheClusterUnlessTheOperatorChoseAStore(t *testing.T) {
	n := newMember(t, asWatcher)
	for text, usesCluster := range map[string]bool{"A=b": true, "KV_ENDPOINTS=http://" + local.Loopback: true, " KV_ENDPOINTS=https://other": false} {
		n.put("/etc/corebox/update.conf", text)
		for range 2 {
			n.update(nil)
			if got := n.read(updateDropIn); strings.Contains(got, "KV_ENDPOINTS=https://"+lostAddress) != usesCluster {
				t.Errorf("%s: got %q", text, got)
			}
		}
	}
}

func TestOnlyOneProcessChangesTheMembership(t *testing.T) {
	n := newNode(t)
	ended, cancel := context.WithCancel(n.ctx)
	cancel()
	n.fails(n.locked(n.ctx, func() error { return n.Leave(ended, true) }), "another process")
}

func TestStartAgentWaitsUntilTheNodeIsReady(t *testing.T) {
	n := newMember(t, asWatcher)
	n.put(local.ReportFile, `{"phase":"connected"}`)
	n.must(n.StartAgent(n.ctx))
	n.called("start noded")
	n.put(local.ReportFile, `{"phase":"expelled"}`)
	n.fails(n.StartAgent(n.ctx), "but is expelled")
	briefly := func() context.Context {
		ctx, cancel := context.WithTimeout(n.ctx, 100*time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	n.put(local.ReportFile, `{"phase":"connected","reason":"its kvd is stopped"}`)
	if n.StartAgent(briefly()) == nil {
		t.Error("a replica without its kvd counts as ready")
	}

	s := n.state()
	n.must(CheckAddress(s))
	s.Node.Address = netip.MustParseAddr(lostAddress)
	n.fails(CheckAddress(s), "no longer assigned")
	s.Interface = "lo"
	n.must(n.save(s))
	n.put(local.ReportFile, `{"phase":"connected"}`)
	if n.StartAgent(briefly()) == nil {
		t.Error("a move counts before the cluster has accepted it")
	}
}
