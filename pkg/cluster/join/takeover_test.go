package join

import (
	"errors"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/kv/server"
	"github.com/corebox-os/corebox/pkg/kv/snapshot"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func founded(t *testing.T) *node {
	n := newNode(t)
	n.must(n.Init(n.ctx, Options{}, registry.Settings{}))
	return n
}

func (n *node) snapshot() Backup {
	file := n.t.TempDir() + "/snapshot.db"
	get(snapshot.Save(n.ctx, n.store(), file))
	return Backup{Location: file}
}

// isAhead checks that no watch of a survivor goes on in the store.
func (n *node) isAhead() {
	n.t.Helper()
	if keys := get(registry.ReadKeys(n.ctx, n.store())); keys.Revision < revisionBump || keys.Trust.Serial != n.state().Trust.Serial {
		n.t.Errorf("the store has %+v", keys)
	}
}

func TestAMemberRestoresItsKeysButNoRevokedCredentials(t *testing.T) {
	n := founded(t)
	cluster := authority.New(n.store())
	get(cluster.Issue(n.ctx, "alice", layout.Operator, time.Hour))
	get(snapshot.TakeBackup(n.ctx, cluster.Store))
	backups := Backup{Location: t.TempDir()}
	n.must(os.CopyFS(backups.Location, os.DirFS(n.Root.Path(backupDir))))
	get(cluster.Revoke(n.ctx, "alice"))
	get(cluster.Store.Put(n.ctx, "/later", ""))
	n.update(func(s *local.State) { s.Trust = get(registry.ReadKeys(n.ctx, cluster.Store)).Trust })

	n.fails(n.Restore(n.ctx, backups, Options{}), "add --set-aside")
	n.fails(n.Restore(n.ctx, backups, Options{Name: "other", SetAside: true}), "in the cluster as web-1")
	n.fail("stop noded.service")
	n.fails(n.Restore(n.ctx, backups, Options{SetAside: true}), "systemctl stop")
	n.fail("")
	n.fails(n.Restore(n.ctx, Backup{Location: t.TempDir() + "/other"}, Options{SetAside: true}), "")
	n.must(n.Restore(n.ctx, Backup{}, Options{}))
	n.holds(replicaFiles)
	n.keeps("before-restore")
	n.isAhead()
	if left := get(authority.New(n.store()).Review(n.ctx)); len(left) > 0 || n.has("/later") {
		t.Errorf("the store has a later key, or the credentials %+v", left)
	}
}

func TestWhichBackupsHaveACluster(t *testing.T) {
	n := founded(t)
	store := n.store()
	for _, want := range []bool{true, false} {
		get(snapshot.TakeBackup(n.ctx, store))
		member := server.Config{Dir: t.TempDir(), Name: "a", PeerURLs: []string{"http://a:1"}, InitialCluster: map[string][]string{"a": {"http://a:1"}}}
		if got, err := hasCluster(n.ctx, get(snapshot.OpenBackups(n.Root.Path(backupDir), nil)), snapshot.Point{}, member); got != want || err != nil {
			t.Errorf("got %t, %v; want %t", got, err, want)
		}
		get(store.Delete(n.ctx, layout.CAKeys))
	}
}

func TestAnInterruptedSwapKeepsTheRestoredStore(t *testing.T) {
	n := newMember(t, asReplica)
	n.fails(n.Recover(n.ctx, netip.Prefix{}), "has no replica")
	n.put(dataDir+"/db", "old")
	n.put(restoredDir+"/db", "restored")
	n.put(takeoverFile, "{}")
	for range 2 {
		n.must(n.swapStore(n.ctx))
		if got := n.read(dataDir + "/db"); got != "restored" {
			t.Errorf("the store is %q", got)
		}
	}
	n.must(n.discardRestored())
	if n.Founding() {
		t.Error("a discarded takeover is left")
	}
}

func TestANewNodeRestoresACluster(t *testing.T) {
	n := newNode(t)
	c := startCluster(n, nil)
	get(c.Store.Put(n.ctx, layout.Nodes+"watcher", `{"name":"watcher"}`))
	get(registry.Change(n.ctx, c.Store, "peer", func(peer *registry.Node) error { return peer.Grant(registry.Labels{"a": "b"}, nil) }))
	backup := Backup{Location: t.TempDir() + "/snapshot.db"}
	get(snapshot.Save(n.ctx, c.Store, backup.Location))

	get(n.store().Put(n.ctx, "/own", ""))
	n.fails(n.Restore(n.ctx, backup, Options{}), "has 1 key(s)")
	n.fails(n.Restore(n.ctx, n.snapshot(), Options{SetAside: true}), "has no cluster")
	n.fails(n.Restore(n.ctx, Backup{Location: backup.Location, Point: snapshot.Point{Revision: 1}}, Options{SetAside: true}), "only one state")
	n.fails(n.Restore(n.ctx, backup, Options{Name: "watcher", SetAside: true}), "that of a watcher")
	running := n.listen(layout.PeerPort)
	n.fails(n.Restore(n.ctx, backup, Options{SetAside: true}), "still runs on peer")
	n.must(running.Close())
	n.holds("")

	n.put(foundingFile, "null")
	n.put(restoredDir+"/db", "an attempt that did not commit")
	n.put(unpackedDir+"/db", "the same")
	n.must(n.Restore(n.ctx, backup, Options{Name: "peer", SetAside: true}))
	n.holds(replicaFiles)
	n.keeps("before-restore")
	n.isAhead()
	require.Contains(t, n.read(local.PolicyFile), `"peer"`, "kvd must refuse the predecessor")
	s := n.state()
	if _, revoked := s.Trust.Revoked["peer"]; !revoked || s.Node.Granted.String() != "a=b" || s.Trust.CAs != c.trust().CAs {
		t.Errorf("got %+v", s)
	}
}

func TestRecoverKeepsTheKeysAndDropsTheOtherMembers(t *testing.T) {
	n := founded(t)
	store := n.store()
	get(store.Put(n.ctx, "/own", ""))
	get(store.MemberAddAsLearner(n.ctx, []string{"https://" + lostAddress + ":2380"}))
	n.put(restoredDir+"/db", "an attempt that did not commit")
	n.put(unpackedDir+"/db", "the same")
	require.NoError(t, os.Chown(n.Root.Path(dataDir), 8, 8))
	subnet := netip.MustParsePrefix("10.77.0.0/16")
	n.fail("restart kvd.service")
	n.fails(n.Recover(n.ctx, subnet), "systemctl restart")
	n.fail("")
	n.must(n.Recover(n.ctx, netip.Prefix{}))
	require.NoDirExists(t, n.Root.Path(unpackedDir))
	require.Zero(t, get(os.Stat(n.Root.Path(dataDir))).Sys().(*syscall.Stat_t).Uid, "kvd.service would not take over root's new files")
	if n.exists(restoredDir) {
		t.Error("a repeated recovery could put that store in place")
	}
	n.holds(replicaFiles)
	n.isAhead()
	if members := get(n.store().MemberList(n.ctx)).Members; len(members) != 1 || !n.has("/own") || n.state().Subnet != subnet {
		t.Errorf("the store has lost a key, or has the members %v", members)
	}
}

func TestWhoCannotTakeOver(t *testing.T) {
	n := founded(t)
	backup, whole := n.snapshot(), n.state()
	other := get(pki.NewCA(nil))
	for _, test := range []struct {
		spoil            func(*local.State)
		recover, restore string
	}{
		{func(s *local.State) { s.Expelled = "removed" }, "nodectl leave", "nodectl leave"},
		{func(s *local.State) { s.Node.Replica = false }, "has no replica", ""},
		{func(s *local.State) { s.Replicas["n2"] = netip.MustParseAddr(peerAddress) }, "still runs on n2", "still runs on n2"},
		{func(s *local.State) { s.Trust.Revoked = map[string]time.Time{s.Node.ID: {}} }, "was removed", "was removed"},
		{func(s *local.State) { s.Trust.CAs = pki.Encode(other.Cert) }, "not the key of the cluster's CA", "another CA"},
	} {
		s := n.state()
		test.spoil(&s)
		n.must(n.save(s))
		n.fails(n.Recover(n.ctx, netip.Prefix{}), test.recover)
		if test.restore != "" {
			n.fails(n.Restore(n.ctx, backup, Options{SetAside: true}), test.restore)
		}
		n.holds(replicaFiles)
		n.must(n.save(whole))
	}
	n.put(ownEnvFile, "KVD_NAME=a")
	n.fails(n.Restore(n.ctx, backup, Options{SetAside: true}), "sets KVD_NAME")
}

func TestAnHeirIsAReplicaAtItsCurrentAddress(t *testing.T) {
	n := newMember(t, asReplica)
	s := n.state()
	s.Interface, s.Node.Address = "lo", netip.MustParseAddr(lostAddress)
	s.Node.Replica, s.Node.WatchOnly, s.Node.Leaving = false, true, true
	g := get(soleGrant(moved(s), s.Settings, get(n.Testimony())))
	want := n.state().Node
	want.Moves++
	if !reflect.DeepEqual(g.Node, want) || len(g.Settings.Replicas) != 1 || g.Trust.Serial <= s.Trust.Serial || moved(n.state()).Moves != 0 {
		t.Errorf("got %+v, %+v", g.Node, g.Settings)
	}
}

func TestARepeatedRecoveryGoesOnWhereItStopped(t *testing.T) {
	n := founded(t)
	subnet := netip.MustParsePrefix("10.77.0.0/16")
	n.update(func(s *local.State) { s.Subnet = subnet })
	// A late step fails: the store is recovered and runs, but has not heard of the takeover.
	require.NoError(t, errors.Join(os.Remove(n.Root.Path(updateDropIn)), os.Mkdir(n.Root.Path(updateDropIn), 0o700)))
	n.fails(n.Recover(n.ctx, netip.Prefix{}), "cannot write")
	require.NoError(t, os.Remove(n.Root.Path(updateDropIn)))

	n.fail("restart kvd.service")
	require.NoError(t, n.Recover(n.ctx, netip.Prefix{}))
	require.Equal(t, subnet, n.state().Subnet)
	require.Less(t, get(registry.ReadKeys(n.ctx, n.store())).Revision, int64(2*revisionBump))
}

func (n *node) systemctlCalls() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.calls)
}

func TestAnInterruptedTakeoverKeepsItsSubnet(t *testing.T) {
	former, subnet := netip.MustParsePrefix(ownAddress+"/32"), netip.MustParsePrefix("10.78.0.0/24")
	recoverIn := func(subnet netip.Prefix) func(*node) error {
		return func(n *node) error { return n.Recover(n.ctx, subnet) }
	}
	restore := func(n *node) error { return n.Restore(n.ctx, n.snapshot(), Options{Subnet: subnet, SetAside: true}) }
	noded := func(n *node) error {
		_, err := n.Update(n.ctx, nil)
		return err
	}
	for name, c := range map[string]struct{ first, second func(*node) error }{
		"repeated":                   {recoverIn(subnet), recoverIn(subnet)},
		"finished by noded":          {recoverIn(subnet), noded},
		"a restore":                  {restore, noded},
		"repeated with a new subnet": {recoverIn(netip.Prefix{}), recoverIn(subnet)},
	} {
		t.Run(name, func(t *testing.T) {
			n := founded(t)
			n.update(func(s *local.State) { s.Subnet = former })
			lo, added := get(netlink.LinkByName("lo")), get(netlink.ParseAddr("10.78.0.1/24"))
			require.NoError(t, netlink.AddrAdd(lo, added))
			t.Cleanup(func() { require.NoError(t, netlink.AddrDel(lo, added)) })

			n.fail("stop noded.service")
			require.ErrorContains(t, c.first(n), "systemctl stop")
			n.fail("")
			before := len(n.systemctlCalls())
			require.NoError(t, c.second(n))
			s := n.state()
			got := []string{s.Subnet.String(), s.Node.Address.String(), CurrentAddress(s).String()}
			require.Equal(t, []string{subnet.String(), "10.78.0.1", "10.78.0.1"}, got, "the subnet, the address, and the one that noded would move to")
			require.False(t, n.Founding())
			recoveredTwice := slices.Contains(n.systemctlCalls()[before:], "stop noded.service")
			require.Equal(t, name == "repeated with a new subnet", recoveredTwice)
		})
	}
}

func TestNoRestoreWithAnUnreadableStateOrAnUnsetClock(t *testing.T) {
	h := Host{Root: local.Root(t.TempDir()), Log: storetest.Quiet()}
	synctest.Test(t, func(t *testing.T) { // its clock says 2000
		require.ErrorContains(t, h.Restore(t.Context(), Backup{}, Options{SetAside: true}), "the clock says")
	})
	require.NoError(t, h.write(local.StateFile, "{", 0o600))
	_, unreadable := h.Root.State()
	require.Error(t, unreadable)
	require.EqualError(t, h.Restore(t.Context(), Backup{}, Options{}), unreadable.Error())
}

func TestAnEmptyStoreNeedsNoConsentToBeReplaced(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.checkOwnStore(n.ctx, Options{}))
}

func TestARestoredStoreIsSyncedBeforeTheTakeoverIsCommitted(t *testing.T) {
	n := founded(t)
	backup, s := n.snapshot(), n.state()
	err := fsynctest.Intercept(t, func() error { return n.restore(n.ctx, s, backup, Options{}) }, func(_, path string) unix.Errno {
		if n.exists(restoredDir) && strings.HasSuffix(path, "/var/lib") {
			return unix.EIO
		}
		return 0
	})
	require.ErrorIs(t, err, unix.EIO)
	require.False(t, n.Founding())
}

func TestWhichNameAndLabelsANewHeirGets(t *testing.T) {
	n := newMember(t, asReplica)
	former, given := registry.Labels{"zone": "former"}, registry.Labels{"zone": "given"}
	old := oldCluster{
		known: get(n.Testimony()), settings: registry.Settings{Reserved: map[string]registry.Reservation{"reserved": registry.Lost}},
		nodes: map[string]registry.Node{"lost": {Lost: true, Granted: former, Declared: former}, "reserved": {Granted: former}},
	}
	for _, c := range []struct {
		Options
		want registry.Labels
	}{{Options{Name: "new"}, nil}, {Options{Name: "lost"}, former}, {Options{Name: "reserved", Labels: given}, given}} {
		c.Subnet = netip.MustParsePrefix("10.77.0.0/16")
		_, g, err := n.inheritAsNew(local.State{}, old, c.Options)
		require.NoError(t, err, c.Name)
		require.Equal(t, c.want, g.Node.Granted, c.Name)
		require.True(t, g.Node.Admitted, c.Name)
		require.Equal(t, c.Name == "lost", g.Node.Declared != nil, c.Name)
		require.True(t, g.Current, "the node would take it for a grant of a replica without a quorum")
	}
}
