package daemon

import (
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/metrics"
)

// writeOperations reports what was done to keys and leases.
func (s *service) writeOperations(w *metrics.Writer) {
	m := s.member.Measures()
	w.Counter("etcd_mvcc_put_total", "Puts applied, including those in transactions.", float64(m.Puts.Load()))
	w.Counter("etcd_mvcc_delete_total", "Deletes applied, including those in transactions.", float64(m.Deletes.Load()))
	w.Counter("etcd_mvcc_range_total", "Ranges read, including those in transactions and their compares.", float64(m.Ranges.Load()))
	w.Counter("etcd_mvcc_txn_total", "Transactions applied or read.", float64(m.Txns.Load()))
	w.Gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Bytes of keys and values in the puts applied.", float64(m.PutBytes.Load()))
	w.Counter("etcd_debugging_lease_granted_total", "Leases granted.", float64(m.Granted.Load()))
	w.Counter("etcd_debugging_lease_revoked_total", "Leases revoked or expired.", float64(m.Revoked.Load()))
	w.Histogram("etcd_debugging_lease_ttl_total", "TTLs of the leases granted.", m.LeaseTTL)
	w.Counter("etcd_debugging_store_expires_total", "Expired v2 nodes.", float64(m.V2Expired.Load()))
	w.Counter("etcd_debugging_mvcc_db_compaction_keys_total", "Versions removed by compaction.", float64(m.CompactedKeys.Load()))
	w.Gauge("etcd_debugging_mvcc_db_compaction_last", "Unix time of the last compaction, 0 if there was none since the start.", float64(m.LastCompaction.Load()))
	w.Milliseconds("etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds", "Time for which a compaction step held up writes.", m.Compaction)
	w.Counter("etcd_server_slow_apply_total", "Entries that took more than 100 ms to apply.", float64(m.SlowApplies.Load()))
	const applies = "etcd_server_apply_duration_seconds"
	w.Begin(applies, "histogram", "Time to apply an entry.")
	for kind, h := range m.Applies.All() {
		w.HistogramValues(applies, h, "op", kind.Op, "success", strconv.FormatBool(kind.Success), "version", "v3")
	}
}

func (s *service) writeWatches(w *metrics.Writer) {
	m := s.member.Measures()
	w.Counter("etcd_debugging_mvcc_events_total", "Events sent to watchers.", float64(m.Events.Load()))
	w.Gauge("etcd_debugging_mvcc_pending_events_total", "Events that are being sent.", float64(m.PendingEvents.Load()))
	w.Gauge("etcd_debugging_mvcc_slow_watcher_total", "Watchers that have to catch up from the history.", float64(s.member.Watches().Slow()))
	w.Counter("etcd_debugging_store_watch_requests_total", "v2 watch requests.", float64(m.V2Watches.Load()))
	w.Gauge("etcd_debugging_store_watchers", "v2 watchers.", float64(m.V2Watchers.Load()))
	const loop = "etcd_debugging_server_watch_send_loop_"
	w.Histogram(loop+"watch_stream_duration_seconds", "Time to send a stream's new events.", m.WatchSend)
	w.Histogram(loop+"watch_stream_duration_per_event_seconds", "Time to send a stream's new events, divided by their number.", m.WatchEvent)
	w.Histogram(loop+"control_stream_duration_seconds", "Time to serve a request on a watch stream.", m.WatchControl)
	w.Histogram(loop+"progress_duration_seconds", "Time to send periodic progress notifications.", m.WatchProgress)
}

func (s *service) writeConsensus(w *metrics.Writer) {
	m := s.member.Measures()
	w.Counter("etcd_server_heartbeat_send_failures_total", "Heartbeats that the leader sent more than one interval late.", float64(m.LateHeartbeats.Load()))
	w.Counter("etcd_server_slow_read_indexes_total", "Read index requests that had to be repeated.", float64(m.SlowReads.Load()))
	w.Counter("etcd_server_read_indexes_failed_total", "Linearizable reads that timed out.", float64(m.FailedReads.Load()))
	w.Counter("etcd_server_learner_promote_successes", "Learners promoted while this member led.", float64(m.Promotions.Load()))
	w.Gauge("etcd_server_snapshot_apply_in_progress_total", "1 while a snapshot from the leader is received and installed.", float64(m.Installing.Load()))
	w.Histogram("etcd_snap_db_save_total_duration_seconds", "Time to receive and sync a snapshot from the leader.", m.SnapshotSave)
}

func (s *service) writeBackend(w *metrics.Writer) {
	m := s.member.Measures()
	used, quota := s.member.Memory()
	w.Gauge("kvd_memory_used_bytes", "Estimated memory of the keys and their history, without the values.", float64(used))
	cached, misses := s.member.ValueCache()
	w.Gauge("kvd_value_cache_bytes", "Memory of the cached values.", float64(cached))
	w.Counter("kvd_value_cache_misses_total", "The number of values that were read from the database.", float64(misses))
	w.Gauge("kvd_memory_quota_bytes", "The value of kvd_memory_used_bytes that raises NOSPACE.", float64(quota))
	const commit = "etcd_debugging_disk_backend_commit_"
	w.Histogram(commit+"rebalance_duration_seconds", "Time that a bbolt commit spent rebalancing.", m.Rebalance)
	w.Histogram(commit+"spill_duration_seconds", "Time that a bbolt commit spent spilling.", m.Spill)
	w.Histogram(commit+"write_duration_seconds", "Time that a bbolt commit spent writing.", m.PageWrite)
	w.Histogram("etcd_mvcc_hash_duration_seconds", "Time to hash the database.", m.Hash)
	w.Histogram("etcd_mvcc_hash_rev_duration_seconds", "Time to hash the keys up to a revision.", m.HashKV)
	w.Gauge("etcd_mvcc_db_open_read_transactions", "Open bbolt read transactions.", float64(s.member.OpenReads()))
	w.Histogram("etcd_disk_backend_snapshot_duration_seconds", "Time to send a snapshot to a client.", s.calls.methods[etcdserverpb.Maintenance_Snapshot_FullMethodName].good)
}

func (s *service) writeRequests(w *metrics.Writer) {
	const clients, ranges, requests = "etcd_server_client_requests_total", "etcd_server_range_duration_seconds", "etcd_server_request_duration_seconds"
	w.Begin(clients, "counter", "Client requests by the client's API version.")
	for client, n := range s.member.Measures().Clients.All() {
		w.Value(clients, float64(n), "client_api_version", client.Version, "type", client.Type)
	}
	reads := s.calls.methods[etcdserverpb.KV_Range_FullMethodName]
	w.Begin(ranges, "histogram", "Time to serve a range request.")
	w.HistogramValues(ranges, reads.good, "success", "true")
	w.HistogramValues(ranges, reads.bad, "success", "false")
	w.Begin(requests, "histogram", "Time to serve a unary request.")
	for _, m := range s.calls.methods {
		if m.kind == "unary" && strings.HasPrefix(m.service, "etcdserverpb.") && m.started.Load() > 0 {
			w.HistogramValues(requests, m.good, "success", "true", "type", m.name)
			w.HistogramValues(requests, m.bad, "success", "false", "type", m.name)
		}
	}
}
