package daemon

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// scrape returns each metric, summed over its labels.
func (n *node) scrape() map[string]float64 {
	sums := map[string]float64{}
	for line := range strings.Lines(n.curl("http://h/metrics")) {
		if line[0] == '#' {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err != nil {
			n.t.Fatalf("%q: %v", line, err)
		}
		sums[line[:strings.IndexAny(line, "{ ")]] += value
	}
	return sums
}

func (n *node) awaitPositive(names ...string) {
	n.t.Helper()
	for begin := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		for got := n.scrape(); len(names) > 0 && got[names[0]] > 0; {
			names = names[1:]
		}
		if len(names) == 0 {
			return
		}
		if time.Since(begin) > time.Minute {
			n.t.Fatalf("%s stays 0", names[0])
		}
	}
}

// begin starts a request that lasts until the test ends.
func (n *node) begin(args ...string) {
	need.Programs(n.t, "/usr/bin/curl")
	cmd := exec.CommandContext(n.t.Context(), "/usr/bin/curl", append([]string{"--unix-socket", n.dir + "/s"}, args...)...)
	if err := cmd.Start(); err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
}

func TestMetricsCountOperations(t *testing.T) {
	n := start(t)
	n.begin("-d", `{"create_request":{"key":"YQ==","start_revision":1}}`, "http://h/v3/watch")
	n.begin("http://h/v2/keys/never?wait=true")
	const put = `{"request_put":{"key":"YQ==","value":"YQ=="}}`
	for _, r := range [][2]string{
		{"kv/put", `{"key":"YQ==","value":"YQ=="}`},
		{"kv/txn", `{"success":[{"request_txn":{"success":[` + put + `]}},{"request_delete_range":{"key":"Yg=="}}],"failure":[` + put + `]}`},
		{"kv/txn", `{"success":[{"request_range":{"key":"YQ=="}}]}`},
		{"kv/range", `{"key":"YQ=="}`},
		{"lease/grant", `{"ID":1,"TTL":9000000000}`}, {"lease/grant", `{"ID":2,"TTL":9000000000}`}, {"lease/revoke", `{"ID":1}`},
		{"maintenance/hash", `{}`}, {"maintenance/hashkv", `{}`},
	} {
		n.expect(r[0], n.send("POST", "/v3/"+r[0], r[1]), `"header"`)
	}
	n.expect("snapshot", n.send("POST", "/v3/maintenance/snapshot", "{}"), `"blob"`)
	n.expect("v2", n.send("PUT", "/v2/keys/b", "value=1&ttl=0"), `"set"`)
	n.awaitPositive("etcd_debugging_mvcc_events_total", "etcd_debugging_store_watchers", "etcd_debugging_store_expires_total")
	n.expect("compaction", n.send("POST", "/v3/kv/compaction", `{"revision":3}`), `"header"`)
	n.awaitPositive("kvd_memory_used_bytes", "kvd_memory_quota_bytes",
		"process_resident_memory_anon_bytes", "etcd_debugging_mvcc_db_compaction_last", "etcd_server_client_requests_total",
		"etcd_server_apply_duration_seconds_sum", "etcd_server_request_duration_seconds_sum", "etcd_disk_backend_snapshot_duration_seconds_sum",
		"etcd_mvcc_hash_duration_seconds_sum", "etcd_mvcc_hash_rev_duration_seconds_sum", "etcd_debugging_disk_backend_commit_write_duration_seconds_sum",
		"etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_sum", "etcd_debugging_server_watch_send_loop_watch_stream_duration_seconds_sum")
	got := n.scrape()
	for name, want := range map[string]float64{
		"etcd_mvcc_put_total": 3, "etcd_mvcc_delete_total": 1, "etcd_mvcc_range_total": 2, "etcd_mvcc_txn_total": 2,
		"etcd_debugging_mvcc_total_put_size_in_bytes": 7, "etcd_debugging_mvcc_db_compaction_keys_total": 1,
		"etcd_debugging_lease_granted_total": 2, "etcd_debugging_lease_revoked_total": 2, "etcd_debugging_lease_ttl_total_sum": 18e9,
		"etcd_server_range_duration_seconds_count": 1, "etcd_debugging_store_watch_requests_total": 1,
	} {
		if got[name] != want {
			t.Errorf("%s is %v, want %v", name, got[name], want)
		}
	}
	if _, ok := got["etcd_grpc_proxy_cache_hits_total"]; ok {
		t.Error("a metric that kvd cannot measure is reported")
	}
}

func TestMetricsWithoutQuorum(t *testing.T) {
	need.Long(t)
	n := start(t, "--heartbeat-interval=20", "--election-timeout=200")
	n.expect("a voter that never starts", n.send("POST", "/v3/cluster/member/add", fmt.Sprintf(`{"peerURLs":["unix://%s/absent"]}`, n.dir)), `"members"`)
	n.begin("-d", `{"key":"YQ=="}`, "http://h/v3/kv/put")
	n.begin("-d", `{"key":"YQ=="}`, "http://h/v3/kv/range")
	n.awaitPositive("etcd_server_proposals_pending", "etcd_network_peer_sent_failures_total",
		"etcd_server_proposals_failed_total", "etcd_server_read_indexes_failed_total")
}
