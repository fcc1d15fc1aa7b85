package join

import (
	"net/netip"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

func TestInitKeepsTheNodesKeysAndGuardsTheClusters(t *testing.T) {
	n := newNode(t)
	get(n.store().Put(n.ctx, "/own", ""))
	n.put(takeoverFile, "of a restore that did not commit")
	n.must(n.Init(n.ctx, Options{Labels: registry.Labels{"a": "b"}}, registry.Settings{}))
	n.holds(replicaFiles)
	stored, _, err := registry.Get(n.ctx, n.store(), "web-1")
	if err != nil || !stored.Replica || !stored.Admitted || stored.Granted.String() != "a=b" || stored.Address.String() != ownAddress || !n.has("/own") {
		t.Errorf("the store has %+v, %v", stored, err)
	}
	anonymous := get(local.Access{Endpoints: []string{"http://" + local.Loopback}}.Dial())
	n.fails(errOf(anonymous.Get(n.ctx, layout.CAKeys)), "permission denied")
	n.must(anonymous.Close())
}

func TestInitRefusesAStoreThatItWouldDamage(t *testing.T) {
	n := newNode(t)
	refuses := func(reason string) {
		t.Helper()
		n.fails(n.Init(n.ctx, Options{}, registry.Settings{}), reason)
		n.holds("")
	}
	n.fails(n.Init(n.ctx, Options{}, registry.Settings{MaxReplicas: 99}), "1 to 15")
	store := n.store()
	get(store.Put(n.ctx, layout.Root+"a", ""))
	refuses("has 1 key(s)")
	get(store.MemberAddAsLearner(n.ctx, []string{"http://" + lostAddress + ":2380"}))
	refuses("one of 2 members")
	get(store.UserAddWithOptions(n.ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true}))
	get(store.UserGrantRole(n.ctx, "root", "root"))
	get(store.AuthEnable(n.ctx))
	refuses("auth")
	n.put(ownEnvFile, "KVD_QUOTA_BACKEND_BYTES=1\n KVD_NAME =a\n")
	refuses("sets KVD_NAME")
}

func TestAnUnreadableStateIsNotReplaced(t *testing.T) {
	n := newNode(t)
	n.put(local.StateFile, `{"format":2}`)
	for _, err := range []error{
		n.Init(n.ctx, Options{}, registry.Settings{}),
		n.Join(n.ctx, get(token.Founding([]string{ownAddress}, 1, time.Now().Add(time.Hour))), Options{}),
		n.Restore(n.ctx, Backup{}, Options{SetAside: true}),
		n.Recover(n.ctx, netip.Prefix{}),
		n.Leave(n.ctx, false),
		errOf(n.Update(n.ctx, nil)),
	} {
		n.fails(err, "format 2")
	}
	n.holds("state.json")
	n.called("")
}

func TestInitOnAMemberChangesOnlyItsSubnet(t *testing.T) {
	n := newMember(t, asReplica)
	before := n.state()
	for reason, o := range map[string]Options{
		"in the cluster as n1": {Name: "other"}, "other labels": {Labels: registry.Labels{"a": "b"}}, "no address in": {Subnet: netip.MustParsePrefix("10.9.0.0/16")},
	} {
		n.fails(n.Init(n.ctx, o, registry.Settings{}), reason)
	}
	n.fails(n.Init(n.ctx, Options{}, registry.Settings{MaxReplicas: 9}), "already in a cluster")
	n.fails(n.Init(n.ctx, Options{}, registry.Settings{CertLifetime: time.Minute}), "already in a cluster")
	subnet := netip.MustParsePrefix("10.77.0.0/16")
	n.must(n.Init(n.ctx, Options{Name: "n1", Subnet: subnet}, before.Settings))
	n.must(n.Init(n.ctx, Options{}, registry.Settings{}))
	if after := n.state(); after.Subnet != subnet || after.Trust.CAs != before.Trust.CAs {
		t.Errorf("got %+v", after)
	}
	n.called("")
}

func TestTheFirstPeerOfAFoundingTokenFounds(t *testing.T) {
	n := newNode(t)
	founding := func(ttl time.Duration, peers ...string) token.Token {
		return get(token.Founding(peers, 1, time.Now().Add(ttl)))
	}
	pinned := founding(time.Hour, ownAddress)
	pinned.CA[0] = 1
	n.fails(n.Join(n.ctx, pinned, Options{}), "resolves to another node")
	n.fails(n.Join(n.ctx, founding(-time.Hour, ownAddress), Options{}), "expired")
	n.fails(n.Join(n.ctx, founding(time.Hour, lostAddress, ownAddress), Options{}), "unreachable")

	valid := founding(time.Hour, ownAddress, lostAddress)
	n.fail("restart kvd.service")
	n.fails(n.Join(n.ctx, valid, Options{}), "systemctl restart")
	if !n.Founding() {
		t.Error("the store counts as the cluster's before it is")
	}
	n.fail("")
	n.must(n.Join(n.ctx, valid, Options{}))
	n.holds(replicaFiles)
	if tickets := get(authority.New(n.store()).Tickets(n.ctx)); len(tickets) != 1 || tickets[0].ID != valid.ID() || n.state().Token != valid.ID() {
		t.Errorf("the store has the tokens %+v", tickets)
	}
}

func TestLeave(t *testing.T) {
	for _, replica := range []bool{asWatcher, asReplica} {
		n := newMember(t, replica)
		gone := []string{local.ConfigFile, local.SecretsDir + "/a", dataDir + "/db", foundingFile, takeoverFile, local.NextKeyFile, local.OutboxFile, local.LoggedEventsFile, "/run/corebox/resolv.local", local.Dir + "/firewall-members.json"}
		for _, file := range gone {
			n.put(file, "")
		}
		n.fails(n.Leave(n.ctx, false), "still a member")
		n.called("")

		n.fail("stop noded.service")
		n.fails(n.Leave(n.ctx, true), "systemctl stop")
		n.fail("")
		n.must(n.Leave(n.ctx, false))
		n.holds("")
		n.keeps("before-leave")
		n.called(map[bool]string{asWatcher: "stop noded, start kvd", asReplica: "stop noded, restart kvd, start kvd"}[replica])
		for _, file := range append(gone, updateDropIn) {
			if n.exists(file) {
				t.Errorf("%s is left", file)
			}
		}
		n.fails(n.Leave(n.ctx, true), "not in a cluster")
		n.called("")
	}
}
