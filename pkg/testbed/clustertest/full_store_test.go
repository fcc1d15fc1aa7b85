//go:build full

package clustertest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const noSpace = "database space exceeded"

// fullStore returns a cluster of one, whose store an application has filled with /blob.
func fullStore(t *testing.T) *clustertest.Cluster {
	c := clustertest.New(t)
	a := c.Add()
	a.WriteFile("/etc/corebox/kvd.env", "KVD_QUOTA_BACKEND_BYTES=4000000\n")
	a.PowerOn()
	a.MustRun("nodectl", "init", "--replicas", "1")
	application := a.Client(local.Access{Endpoints: []string{"http://" + local.Loopback}})
	for {
		_, err := application.Put(deadline(t), "/blob", strings.Repeat("x", 500_000))
		if err != nil && strings.Contains(err.Error(), noSpace) {
			break
		}
		require.NoError(t, err)
	}
	await(t, a, "alarm:NOSPACE", "kvctl", "alarm", "list")
	return c
}

func TestFullStoreKeepsDNSAndMembership(t *testing.T) {
	t.Parallel()
	c := fullStore(t)
	a, b := c.Nodes[0], add(c)
	b.MustRun("nodectl", "join", a.MustRun("nodectl", "ticket"))
	a.MustRun("systemctl", "restart", "noded")
	for _, n := range c.Nodes {
		n.WriteFile("/etc/corebox/services.d/web.conf", "PORT=80\nCHECK=none\n")
		await(t, b, n.Address.String(), lookup("A", "web.service")...)
	}

	// The reserve is for the cluster's keys, not for its roles.
	for _, n := range c.Nodes {
		refused(t, n, noSpace, "kvctl", "put", "/more", "x")
		refused(t, n, noSpace, anonymous("lease", "grant", "60")...)
	}
	await(t, a, noSpace, "curl", "-s", "-XPUT", "-d", "value=x", "http://127.0.0.1:2379/v2/keys/more")
	_, err := a.Store().Txn(deadline(t)).Then(clientv3.OpPut(layout.Updates+"x", ""), clientv3.OpPut("/more", "")).Commit()
	if err == nil || !strings.Contains(err.Error(), noSpace) {
		t.Errorf("a transaction with an application's key: %v", err)
	}

	deleted, err := a.Store().Delete(deadline(t), "/blob")
	require.NoError(t, err)
	_, err = a.Store().Compact(deadline(t), deleted.Header.Revision)
	require.NoError(t, err)
	put(t, b, "/more", "x")
	if alarms := a.MustRun("kvctl", "alarm", "list"); alarms != "" {
		t.Errorf("the store takes writes, with the alarms %s", alarms)
	}
}
