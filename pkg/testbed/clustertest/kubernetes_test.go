package clustertest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const kubernetesSecret = layout.KubernetesKeys + "secrets/default/password"

func TestKubernetesKeys(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	replica, watcher, laptop := c.Nodes[0], c.Nodes[1], c.Add()
	access := replica.Root.Access(local.KubernetesFile)
	access.CA = replica.Root.Path(local.KubernetesCAFile)
	apiserver := replica.Client(access)
	lease, err := apiserver.Grant(deadline(t), 600)
	require.NoError(t, err)
	require.NoError(t, errOf(apiserver.Put(deadline(t), kubernetesSecret, groupSecret, clientv3.WithLease(lease.ID))))

	from := func(role string) *clientv3.Client {
		access, err := local.Root("").FindAccess(credentials(replica, role, role))
		require.NoError(t, err)
		return laptop.Client(access)
	}
	plain := local.Access{Endpoints: []string{"http://" + local.Loopback}}
	for name, client := range map[string]*clientv3.Client{
		"local":              replica.Client(plain),
		"local on a watcher": watcher.Client(plain),
		"application":        from("application"),
		"reader":             from("reader"),
		"node":               replica.Client(replica.Root.Access(local.NodeFile)),
		"root on a watcher":  watcher.Client(watcher.Root.Access(local.NodeFile)),
		"the group docker":   replica.Client(replica.Root.Access(local.EngineFile)),
	} {
		t.Run(name, func(t *testing.T) { checkKubernetesIsClosed(t, client, lease.ID) })
	}
	t.Run("v2", func(t *testing.T) {
		const url = "http://" + local.Loopback + "/v2/keys"
		refused(t, replica, "40", "curl", "-fsS", url+kubernetesSecret)
		refused(t, replica, "40", "curl", "-fsS", "-XPUT", url+kubernetesSecret+"?value=x")
		clean(t, "a listing", replica.MustRun("curl", "-fsS", url+"/?recursive=true"), layout.Nodes)
	})
	t.Run("the server has no other keys", func(t *testing.T) {
		for _, key := range []string{"/registry/secrets/default/password", "/app/key", layout.CAKeys, groupKey, layout.Updates + "lock"} {
			denied(t, "get "+key, errOf(apiserver.Get(deadline(t), key)))
			denied(t, "put "+key, errOf(apiserver.Put(deadline(t), key, "x")))
		}
		checkAdministration(t, apiserver)
	})
	t.Run("only root on a replica has the key", func(t *testing.T) {
		info, err := os.Stat(access.Key)
		require.NoError(t, err)
		if info.Mode().Perm() != 0o600 {
			t.Errorf("the key has mode %v", info.Mode())
		}
		if _, err := os.Stat(watcher.Root.Path(local.KubernetesFile)); err == nil {
			t.Error("a watcher has it")
		}
	})
	for _, client := range []*clientv3.Client{apiserver, replica.Store()} {
		reply, err := client.Get(deadline(t), layout.KubernetesKeys, clientv3.WithPrefix())
		require.NoError(t, err)
		if len(reply.Kvs) != 1 || string(reply.Kvs[0].Value) != groupSecret {
			t.Errorf("Kubernetes' keys are now %v", reply.Kvs)
		}
	}
	require.NoError(t, errOf(replica.Client(plain).Put(deadline(t), "/registry/key", "as in earlier releases")))
}

func checkKubernetesIsClosed(t *testing.T, client *clientv3.Client, lease clientv3.LeaseID) {
	ctx := deadline(t)
	for what, op := range map[string]clientv3.Op{
		"get":          clientv3.OpGet(kubernetesSecret),
		"list":         clientv3.OpGet(layout.KubernetesKeys, clientv3.WithPrefix(), clientv3.WithKeysOnly()),
		"put":          clientv3.OpPut(kubernetesSecret, "x"),
		"create":       clientv3.OpPut(layout.KubernetesKeys+"clusterrolebindings/mine", "x"),
		"delete":       clientv3.OpDelete(kubernetesSecret),
		"delete range": clientv3.OpDelete("/", clientv3.WithPrefix()),
		"txn":          clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("/app/key", ""), clientv3.OpGet(kubernetesSecret)}, nil),
	} {
		denied(t, what, errOf(client.Do(ctx, op)))
	}
	denied(t, "watch", watchError(<-client.Watch(ctx, kubernetesSecret, clientv3.WithRev(1))))
	denied(t, "revoke its lease", errOf(client.Revoke(ctx, lease)))
	denied(t, "list its lease", errOf(client.TimeToLive(ctx, lease, clientv3.WithAttachedKeys())))
	all, err := client.Get(ctx, "", clientv3.WithFromKey())
	if err == nil && strings.Contains(fmt.Sprint(all.Kvs), layout.KubernetesKeys) {
		t.Error("a range of all keys has Kubernetes'")
	}
}
