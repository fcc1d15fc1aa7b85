//go:build full

package clustertest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

// TestLaggingReplicaStaysInDNS keeps a replica behind for longer than a node's lease lasts.
func TestLaggingReplicaStaysInDNS(t *testing.T) {
	t.Parallel()
	c, _ := threeAndAWatcher(t)
	var leader, slow *node
	for _, n := range c.Nodes[:3] {
		status, err := n.Store().Status(deadline(t), n.Store().Endpoints()[0])
		require.NoError(t, err)
		if status.Leader == status.Header.MemberId {
			leader = n
		} else {
			slow = n
		}
	}
	store := leader.Store()
	registrations := func() (all []string) {
		for _, n := range c.Nodes {
			lease, since := registration(t, store, n)
			all = append(all, fmt.Sprintf("%s has %x since %d", n.Name, lease, since))
		}
		return all
	}
	before := registrations()
	leader.MustRun("/bin/sh", "-ec", `PATH=/usr/sbin:/sbin
		tc qdisc add dev eth0 root handle 1: htb
		tc class add dev eth0 parent 1: classid 1:1 htb rate 16mbit quantum 9000
		tc filter add dev eth0 parent 1: u32 match ip dst `+slow.Address.String()+` flowid 1:1`)
	began := time.Now()
	for range 120 {
		_, err := store.Put(deadline(t), "/large", strings.Repeat("x", 500_000))
		require.NoError(t, err)
	}
	put(t, leader, "/last", "written")
	own := slow.Store()
	clustertest.Eventually(t, func() error {
		reply, err := own.Get(deadline(t), "/last", clientv3.WithSerializable())
		if err != nil || len(reply.Kvs) == 0 {
			return fmt.Errorf("%s is still behind: %v", slow.Name, err)
		}
		return nil
	})
	if lag := time.Since(began); lag < 20*time.Second {
		t.Fatalf("it was behind for only %v", lag)
	}
	if after := registrations(); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the services were registered as\n%v\nand are now\n%v", before, after)
	}
	resolves(t, leader, "web.service.corebox", c.Nodes[0].Address, c.Nodes[1].Address, c.Nodes[2].Address, c.Nodes[3].Address)
}
