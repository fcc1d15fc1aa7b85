package clustertest_test

import (
	"bufio"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/clustertest"
)

const groupKey, groupSecret = layout.Groups + "web", "hunter2"

// errOf drops a call's response.
func errOf[T any](_ T, err error) error { return err }

func denied(t *testing.T, what string, err error) {
	t.Helper()
	if err == nil || !strings.Contains(strings.ToLower(err.Error()), "permission denied") {
		t.Errorf("%s: got %v, want permission denied", what, err)
	}
}

// clean fails if a response has a secret, or lacks what everybody may see.
func clean(t *testing.T, what, response, want string) {
	t.Helper()
	if strings.Contains(response, "PRIVATE KEY") || strings.Contains(response, groupSecret) || !strings.Contains(response, want) {
		t.Errorf("%s has a secret, or lacks %q: %.300s", what, want, response)
	}
}

func TestAccess(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, 2, "--replicas", "1")
	replica, watcher, laptop := c.Nodes[0], c.Nodes[1], c.Add()
	operator := replica.Store()
	require.NoError(t, errOf(operator.Put(deadline(t), groupKey, groupSecret)))
	from := func(role string) *clientv3.Client {
		access, err := local.Root("").FindAccess(credentials(replica, role, role))
		require.NoError(t, err)
		return laptop.Client(access)
	}
	plain := local.Access{Endpoints: []string{"http://" + local.Loopback}}
	for name, client := range map[string]*clientv3.Client{
		"local": replica.Client(plain), "local on a watcher": watcher.Client(plain), "application": from("application"), "reader": from("reader"),
	} {
		t.Run(name, func(t *testing.T) {
			checkWrites(t, client, operator)
			checkAdministration(t, client)
			checkReads(t, client, operator)
			if err := errOf(client.Put(deadline(t), "/app/key", "value")); name == "reader" {
				denied(t, "put", err)
				denied(t, "grant", errOf(client.Grant(deadline(t), 60)))
				denied(t, "compact", errOf(client.Compact(deadline(t), 1)))
			} else {
				require.NoError(t, err)
				lease, err := client.Grant(deadline(t), 60)
				require.NoError(t, err)
				require.NoError(t, errOf(client.Put(deadline(t), "/app/leased", "", clientv3.WithLease(lease.ID))))
				require.NoError(t, errOf(client.KeepAliveOnce(deadline(t), lease.ID)))
				require.NoError(t, errOf(client.Revoke(deadline(t), lease.ID)))
			}
		})
	}
	for _, n := range c.Nodes[:2] {
		t.Run("HTTP on "+n.Name, func(t *testing.T) { checkHTTP(t, n, operator) })
	}
	t.Run("node", func(t *testing.T) {
		ctx, client := deadline(t), watcher.Client(watcher.Root.Access(local.NodeFile))
		for _, key := range []string{
			groupKey, layout.Nodes + "n2", layout.Live + "n1", layout.Live + "n2x", layout.Trust, layout.CAKeys,
			layout.Services + "web/n1/a", layout.Services + "web/n2x/a", layout.Services + "web", "v2dir:" + layout.Services + "web/",
			layout.Progress + "n1", layout.Rollouts + "groups/web", layout.Rollouts + "coordinator",
		} {
			denied(t, "put "+key, errOf(client.Put(ctx, key, "x")))
			denied(t, "delete "+key, errOf(client.Delete(ctx, key)))
		}
		denied(t, "delete a service", errOf(client.Delete(ctx, layout.Services+"web/", clientv3.WithPrefix())))
		other, err := replica.Client(replica.Root.Access(local.NodeFile)).Grant(ctx, 600)
		require.NoError(t, err)
		denied(t, "revoke another node's lease", errOf(client.Revoke(ctx, other.ID)))
		denied(t, "attach to it", errOf(client.Put(ctx, layout.Services+"web/n2/a", "{}", clientv3.WithLease(other.ID))))
		for _, key := range []string{layout.Services + "web/n2/a", layout.Progress + "n2", layout.Updates + "lock"} {
			require.NoError(t, errOf(client.Put(ctx, key, "{}")))
			require.NoError(t, errOf(client.Delete(ctx, key)))
		}
		denied(t, "get the CA", errOf(client.Get(ctx, layout.CAKeys)))
		require.NoError(t, errOf(client.Get(ctx, groupKey)))
		checkAdministration(t, client)
		refused(t, watcher, "needs the role operator", "nodectl", "ticket")
	})
	t.Run("reboot lock", func(t *testing.T) { checkRebootLock(t, replica, watcher) })
	t.Run("off the node", func(t *testing.T) {
		await(t, laptop, "use https", "curl", "-s", "http://10.77.0.1:2379/v2/keys/")
		refused(t, laptop, "handshake failure", "curl", "-sSk", "--tls-max", "1.2", "https://10.77.0.1:2379/v2/keys/")
		dir := credentials(replica, "alice", "operator")
		await(t, replica, "alice operator valid", "nodectl", "credentials", "--list")
		refused(t, replica, "it has those of alice", "nodectl", "credentials", "carol", "--dir", dir)
		const curl = "curl -sS --cacert ca.pem --cert cert.pem --key key.pem "
		await(t, laptop, groupSecret, shell(dir, curl+"https://10.77.0.1:2379/v2/keys"+groupKey)...)
		await(t, laptop, `"count":"1"`, shell(dir, curl+"https://10.77.0.1:2379/v3/kv/range -d '{\"key\":\""+b64(groupKey)+"\"}'")...)
		await(t, laptop, "a web page may not", shell(dir, curl+"-H 'Origin: https://example.com' https://10.77.0.1:2379/v2/keys/")...)
		await(t, laptop, groupSecret, shell(dir, "etcdctl get "+groupKey)...)
		await(t, laptop, "n2 10.77.0.2 healthy watcher", shell(dir, "nodectl nodes")...)
		refused(t, laptop, "bad certificate", shell(dir, curl+"--tls-max 1.2 https://10.77.0.1:2380/version")...)
		refused(t, laptop, "takes roles from certificates", shell(dir, "kvctl auth enable")...)
		await(t, laptop, "needs the role operator", shell(replica.Root.Path("reader"), curl+"https://10.77.0.2:2376/info")...)
		await(t, laptop, "alice/key.pem", "sh", "-c", "nodectl credentials alice --dir - --credentials "+dir+" | tar t")

		access, err := local.Root("").FindAccess(dir)
		require.NoError(t, err)
		events := laptop.Client(access).Watch(deadline(t), groupKey, clientv3.WithCreatedNotify())
		<-events
		await(t, replica, "revoked 2", "nodectl", "credentials", "alice", "--revoke")
		denied(t, "an open watch", watchError(<-events))
		await(t, laptop, "alice was revoked", shell(dir, "nodectl nodes")...)
		await(t, laptop, "alice was revoked", shell(dir, curl+"https://10.77.0.2:2376/info")...)
	})
	await(t, replica, "Snapshot saved", "kvctl", "snapshot", "save", "backup.db")
	refused(t, replica, "permission denied", anonymous("snapshot", "save", "stolen.db")...)
	refused(t, replica, "permission denied", anonymous("quota", "set", "/", "--keys", "1")...)
}

func checkWrites(t *testing.T, client, operator *clientv3.Client) {
	ctx := deadline(t)
	for _, key := range []string{
		groupKey, layout.Groups + "new", layout.Nodes + "n1", layout.Live + "n1", layout.Live, layout.Services + "x", layout.Updates + "lock", "/corebox/other", "/corebox",
		"v2dir:/corebox/", "v2dir:/corebox", "v2dir:/corebox/cluster/groups/", "v2dir:/", "v2dir:", "kvquota:/corebox/", "kvquota:",
	} {
		put := clientv3.OpPut(key, "x")
		denied(t, "put "+key, errOf(client.Do(ctx, put)))
		denied(t, "delete "+key, errOf(client.Delete(ctx, key)))
		denied(t, "txn "+key, errOf(client.Txn(ctx).Then(put).Commit()))
		denied(t, "nested else "+key, errOf(client.Txn(ctx).Else(clientv3.OpTxn(nil, nil, []clientv3.Op{put})).Commit()))
	}
	for _, remove := range []clientv3.Op{
		clientv3.OpDelete("/", clientv3.WithPrefix()), clientv3.OpDelete("", clientv3.WithFromKey()), clientv3.OpDelete("/c", clientv3.WithRange("/d")), clientv3.OpDelete("/corebox/u", clientv3.WithFromKey()),
	} {
		denied(t, "range delete", errOf(client.Do(ctx, remove)))
		denied(t, "range delete in a txn", errOf(client.Txn(ctx).Then(remove).Commit()))
	}
	live, err := client.Get(ctx, layout.Live+"n1")
	require.NoError(t, err)
	empty, err := operator.Grant(ctx, 60)
	require.NoError(t, err)
	for _, lease := range []clientv3.LeaseID{clientv3.LeaseID(live.Kvs[0].Lease), empty.ID} {
		denied(t, "revoke", errOf(client.Revoke(ctx, lease)))
		denied(t, "keepalive", errOf(client.KeepAliveOnce(ctx, lease)))
		denied(t, "attach", errOf(client.Put(ctx, "/app/key", "", clientv3.WithLease(lease))))
	}
	// A lease whose ID an operator chose is protected by its keys.
	chosen := &etcdserverpb.LeaseGrantRequest{ID: int64(empty.ID) & 0xffffffff, TTL: 600}
	require.NoError(t, errOf(etcdserverpb.NewLeaseClient(operator.ActiveConnection()).LeaseGrant(ctx, chosen)))
	require.NoError(t, errOf(operator.Put(ctx, "/corebox/leased", "", clientv3.WithLease(clientv3.LeaseID(chosen.ID)))))
	denied(t, "revoke by keys", errOf(client.Revoke(ctx, clientv3.LeaseID(chosen.ID))))
}

func checkAdministration(t *testing.T, client *clientv3.Client) {
	ctx, endpoint := deadline(t), client.Endpoints()[0]
	members, err := client.MemberList(ctx)
	require.NoError(t, err)
	id, urls := members.Members[0].ID, []string{"https://10.77.0.99:2380"}
	maintenance := etcdserverpb.NewMaintenanceClient(client.ActiveConnection())
	snapshot, err := client.Snapshot(ctx)
	if err == nil {
		err = errOf(io.Copy(io.Discard, snapshot))
	}
	for what, err := range map[string]error{
		"snapshot": err, "member add": errOf(client.MemberAdd(ctx, urls)), "member remove": errOf(client.MemberRemove(ctx, id)),
		"member update": errOf(client.MemberUpdate(ctx, id, urls)), "member promote": errOf(client.MemberPromote(ctx, id)),
		"move leader": errOf(client.MoveLeader(ctx, id)), "user add": errOf(client.UserAdd(ctx, "root", "x")), "user list": errOf(client.UserList(ctx)),
		"role add": errOf(client.RoleAdd(ctx, "root")), "auth disable": errOf(client.AuthDisable(ctx)),
		"defragment": errOf(maintenance.Defragment(ctx, &etcdserverpb.DefragmentRequest{})), "hash": errOf(maintenance.HashKV(ctx, &etcdserverpb.HashKVRequest{})),
		"downgrade": errOf(maintenance.Downgrade(ctx, &etcdserverpb.DowngradeRequest{})),
		"alarm":     errOf(maintenance.Alarm(ctx, &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_NOSPACE})),
	} {
		denied(t, what+" at "+endpoint, err)
	}
	if errOf(client.AuthEnable(ctx)) == nil {
		t.Error("auth enable succeeded")
	}
}

func checkReads(t *testing.T, client, operator *clientv3.Client) {
	ctx := deadline(t)
	for _, key := range []string{layout.CAKeys, groupKey} {
		denied(t, "get "+key, errOf(client.Get(ctx, key)))
		denied(t, "watch "+key, watchError(<-client.Watch(ctx, key, clientv3.WithRev(1))))
		denied(t, "get in a write", errOf(client.Txn(ctx).Then(clientv3.OpPut("/app/key", ""), clientv3.OpGet(key)).Commit()))
	}
	guess, err := client.Txn(ctx).If(clientv3.Compare(clientv3.Value(groupKey), "=", groupSecret)).Commit()
	if err == nil && guess.Succeeded {
		t.Error("a comparison confirms a secret")
	}
	all, err := client.Get(ctx, "", clientv3.WithFromKey())
	require.NoError(t, err)
	clean(t, "all keys", fmt.Sprint(all.Kvs), layout.Nodes)
	require.NoError(t, errOf(operator.Put(ctx, groupKey, groupSecret)))
	old, err := client.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision))
	require.NoError(t, err)
	clean(t, "an old revision", fmt.Sprint(old.Kvs), layout.Nodes)
	txn, err := client.Txn(ctx).Then(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpGet("/", clientv3.WithPrefix())}, nil)).Commit()
	require.NoError(t, err)
	clean(t, "a transaction", fmt.Sprint(txn.Responses), layout.Nodes)
	stream, err := etcdserverpb.NewKVClient(client.ActiveConnection()).RangeStream(ctx, &etcdserverpb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	require.NoError(t, err)
	part, err := stream.Recv()
	require.NoError(t, err)
	clean(t, "a range stream", part.String(), layout.Nodes)

	// The operator's watch of the same range shares the encoded events in kvd.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	<-operator.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	watches := []clientv3.WatchChan{
		client.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(1)),
		client.Watch(ctx, "/", clientv3.WithPrefix(), clientv3.WithPrevKV()),
	}
	require.NoError(t, errOf(operator.Txn(ctx).Then(clientv3.OpPut(groupKey, groupSecret), clientv3.OpPut("/end", t.Name()+".")).Commit()))
	for _, watch := range watches {
		var events string
		for response := range watch {
			if events += fmt.Sprint(response.Events); strings.Contains(events, t.Name()+".") {
				break
			}
		}
		clean(t, "a watch", events, "/end")
	}
}

func b64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func checkHTTP(t *testing.T, n *node, operator *clientv3.Client) {
	client := &http.Client{Transport: &http.Transport{DialContext: n.Dial, DisableKeepAlives: true}}
	open := func(line, body string) *http.Response {
		method, path, _ := strings.Cut(line, " ")
		request, err := http.NewRequestWithContext(deadline(t), method, "http://"+local.Loopback+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := client.Do(request)
		require.NoError(t, err)
		t.Cleanup(func() { _ = response.Body.Close() })
		return response
	}
	send := func(line, body string) (int, string) {
		response := open(line, body) //nolint:bodyclose // open does
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return response.StatusCode, string(text)
	}
	key := `"key":"` + b64(groupKey) + `"`
	for _, r := range [][2]string{
		{"PUT /v2/keys" + groupKey + "?value=x"}, {"DELETE /v2/keys" + groupKey}, {"POST /v2/keys" + layout.Groups + "?value=x"}, {"GET /v2/keys" + groupKey},
		{"PUT /v2/keys/app/..//corebox/x?value=x"}, {"PUT /v2/keys/%63orebox/x?value=x"}, {"PUT /v2/keys/corebox?dir=true&ttl=1&prevExist=true"},
		{"PUT /v2/keys/corebox?ttl=1&refresh=true"}, {"DELETE /v2/keys/corebox?recursive=true"}, {"DELETE /v2/keys/?recursive=true"},
		{"GET /v2/keys" + layout.CAKeys + "?wait=true&waitIndex=1"},
		{"POST /v2/members", `{"peerURLs":["http://10.77.0.99:2380"]}`}, {"DELETE /v2/members/1"}, {"PUT /v2/members/1"},
		{"PUT /v2/auth/enable"}, {"PUT /v2/auth/users/root", `{"user":"root","password":"x"}`}, {"PUT /v2/auth/roles/x"},
		{"POST /v3/kv/put", "{" + key + "}"}, {"POST /v3beta/kv/put", "{" + key + "}"}, {"POST /v3/kv/deleterange", "{" + key + "}"}, {"POST /v3/kv/range", "{" + key + "}"},
		{"POST /v3/kv/txn", `{"success":[{"request_put":{` + key + `}}]}`},
		{"POST /v3/lock/lock", `{"name":"` + b64(groupKey) + `"}`}, {"POST /v3/lock/unlock", "{" + key + "}"},
		{"POST /v3/election/campaign", `{"name":"` + b64(groupKey) + `"}`}, {"POST /v3/election/resign", `{"leader":{` + key + `}}`},
		{"POST /v3/election/proclaim", `{"leader":{` + key + `}}`}, {"POST /v3/election/leader", `{"name":"` + b64(strings.TrimSuffix(layout.Secrets, "/")) + `"}`},
		{"POST /v3/maintenance/snapshot", "{}"}, {"POST /v3/cluster/member/add", `{"peerURLs":["http://10.77.0.99:2380"]}`},
	} {
		if code, text := send(r[0], r[1]); code != http.StatusUnauthorized && code != http.StatusForbidden {
			t.Errorf("%s %s: %d %.200s", r[0], r[1], code, text)
		}
	}
	for _, path := range []string{"/", "/corebox", "/corebox/cluster"} {
		_, text := send("GET /v2/keys"+path+"?recursive=true", "")
		clean(t, "v2 "+path, text, layout.Nodes)
	}
	_, text := send("PUT /v2/keys/app/dir/key?value=plain&ttl=60", "")
	clean(t, "a v2 write", text, `"plain"`)

	stream := open("GET /v2/keys/?wait=true&recursive=true&stream=true&waitIndex=1", "") //nolint:bodyclose // open does
	require.NoError(t, errOf(operator.Put(deadline(t), groupKey, groupSecret)))
	require.NoError(t, errOf(operator.Put(deadline(t), "/end", t.Name()+".")))
	for lines := bufio.NewScanner(stream.Body); lines.Scan() && !strings.Contains(lines.Text(), t.Name()+"."); {
		clean(t, "a v2 watch", lines.Text(), "action")
	}
}

func watchError(response clientv3.WatchResponse) error { return response.Err() }
