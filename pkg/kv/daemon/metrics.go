package daemon

import (
	"fmt"
	"net/http"
	"runtime"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
	"github.com/corebox-os/corebox/pkg/kv/quota"
)

// serveMetrics gives what etcd's dashboards and alerts ask for, under etcd's names.
func (s *service) serveMetrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	out := metrics.NewWriter(w)
	defer out.Flush()
	s.writeMember(out)
	s.writeStore(out)
	s.writeOperations(out)
	s.writeWatches(out)
	s.writeConsensus(out)
	s.writeBackend(out)
	s.writeRequests(out)
	s.writePeers(out)
	s.writeRoundTrips(out)
	s.writeQuotas(out)
	s.writeAlarms(out)
	s.writeBackups(out)
	s.calls.write(out)
	out.Process()
	out.Go()
	if s.config.Metrics == "extensive" {
		out.GoAll()
	}
}

func (s *service) writeMember(w *metrics.Writer) {
	status, measures := s.member.Status(), s.member.Measures()
	for _, info := range []struct{ name, label, value string }{
		{"etcd_server_version", "server_version", version.Version},
		{"etcd_server_go_version", "server_go_version", runtime.Version()},
		{"etcd_cluster_version", "cluster_version", version.Cluster(s.member.Cluster().Version)},
		{"etcd_server_id", "server_id", fmt.Sprintf("%x", s.member.ID())},
	} {
		w.Begin(info.name, "gauge", "The value is in the label.")
		w.Value(info.name, 1, info.label, info.value)
	}
	w.Gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", one(status.Leader != 0))
	w.Gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", one(status.Leader == s.member.ID()))
	w.Gauge("etcd_server_is_learner", "Whether or not this member is a learner. 1 if is, 0 otherwise.", one(status.IsLearner))
	w.Counter("etcd_server_leader_changes_seen_total", "The number of leader changes seen.", float64(measures.Leaders.Load()))
	w.Gauge("etcd_server_proposals_committed_total", "The total number of consensus proposals committed.", float64(status.Committed))
	w.Gauge("etcd_server_proposals_applied_total", "The total number of consensus proposals applied.", float64(status.Applied))
	w.Gauge("etcd_server_proposals_pending", "The current number of pending proposals to commit.", float64(measures.Pending.Load()))
	w.Counter("etcd_server_proposals_failed_total", "The total number of failed proposals seen.", float64(measures.Failed.Load()))
	w.Counter("etcd_server_health_success", "The total number of successful health checks.", float64(s.probes.good.Load()))
	w.Counter("etcd_server_health_failures", "The total number of failed health checks.", float64(s.probes.bad.Load()))
	w.Begin("etcd_network_known_peers", "gauge", "The members known to this member.")
	for _, m := range s.member.Members() {
		w.Value("etcd_network_known_peers", 1, "Local", peer.Hex(s.member.ID()), "Remote", peer.Hex(m.ID))
	}
	in, out := uint64(0), uint64(0)
	for _, d := range s.clients {
		in, out = in+d.traffic.in.Load(), out+d.traffic.out.Load()
	}
	w.Counter("etcd_network_client_grpc_received_bytes_total", "The total number of bytes received from clients.", float64(in))
	w.Counter("etcd_network_client_grpc_sent_bytes_total", "The total number of bytes sent to clients.", float64(out))
	w.Histogram("etcd_disk_wal_fsync_duration_seconds", "The latency distributions of WAL writes, including fsync.", measures.LogSync)
	w.Counter("etcd_disk_wal_write_bytes_total", "Total number of bytes written to the WAL.", float64(measures.LogBytes.Load()))
	w.Histogram("etcd_disk_backend_commit_duration_seconds", "The latency distributions of backend commits.", measures.Commit)
	w.Histogram("etcd_disk_backend_defrag_duration_seconds", "The latency distribution of backend defragmentation.", measures.Defragment)
	w.Gauge("etcd_disk_defrag_inflight", "Whether or not defrag is active on the member. 1 means active, 0 means not.", float64(measures.Defragmenting.Load()))
}

func (s *service) writeStore(w *metrics.Writer) {
	status, view := s.member.Status(), s.member.View()
	keys, _ := view.Count(nil, nil, 0)
	w.Gauge("etcd_server_quota_backend_bytes", "Current backend storage quota size in bytes.", float64(status.Quota))
	w.Gauge("etcd_mvcc_db_total_size_in_bytes", "Total size of the underlying database physically allocated in bytes.", float64(status.DBSize))
	w.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Total size of the underlying database logically in use in bytes.", float64(status.DBInUse))
	w.Gauge("etcd_debugging_mvcc_keys_total", "Total number of keys.", float64(keys))
	w.Gauge("etcd_debugging_mvcc_current_revision", "The current revision of store.", float64(view.Rev))
	w.Gauge("etcd_debugging_mvcc_compact_revision", "The revision of the last compaction in store.", float64(view.Compacted))
	w.Gauge("etcd_debugging_auth_revision", "The current revision of auth store.", float64(s.member.Auth().View().Revision))
	w.Gauge("etcd_debugging_mvcc_watch_stream_total", "Total number of watch streams.", float64(s.calls.running("/etcdserverpb.Watch/Watch")))
	w.Gauge("etcd_debugging_mvcc_watcher_total", "Total number of watchers.", float64(s.member.Watches().Watchers()))
	w.Counter("etcd_debugging_lease_renewed_total", "The number of lease renewals requested from this member.", float64(s.calls.received("/etcdserverpb.Lease/LeaseKeepAlive")))
	w.Counter("etcd_debugging_server_lease_expired_total", "The total number of expired leases.", float64(s.member.Measures().Expired.Load()))
}

// writePeers tells of the connections between members.
func (s *service) writePeers(w *metrics.Writer) {
	for _, one := range []struct {
		name, kind, help, label string
		value                   func(peer.Traffic) float64
	}{
		{"etcd_network_active_peers", "gauge", "The current number of active peer connections.", "Remote", func(t peer.Traffic) float64 { return one(t.Connected) }},
		{"etcd_network_peer_sent_bytes_total", "counter", "The total number of bytes sent to peers.", "To", func(t peer.Traffic) float64 { return float64(t.Bytes) }},
		{"etcd_network_peer_received_bytes_total", "counter", "The total number of bytes received from peers.", "From", func(t peer.Traffic) float64 { return float64(t.Received) }},
		{"etcd_network_peer_sent_failures_total", "counter", "The total number of send failures from peers.", "To", func(t peer.Traffic) float64 { return float64(t.Lost) }},
	} {
		w.Begin(one.name, one.kind, one.help)
		for _, m := range s.member.Members() {
			if m.ID != s.member.ID() {
				w.Value(one.name, one.value(s.member.Traffic(m.ID)), one.label, peer.Hex(m.ID))
			}
		}
	}
}

// writeRoundTrips is the one about members that etcd's alerts look at.
func (s *service) writeRoundTrips(w *metrics.Writer) {
	const name = "etcd_network_peer_round_trip_time_seconds"
	w.Begin(name, "histogram", "Round-Trip-Time histogram between peers")
	for _, m := range s.member.Members() {
		if m.ID != s.member.ID() {
			w.HistogramValues(name, s.member.Measures().RoundTrip(m.ID), "To", peer.Hex(m.ID))
		}
	}
}

func (s *service) writeAlarms(w *metrics.Writer) {
	const name = "etcd_debugging_server_alarms"
	for i, alarm := range s.member.Alarms() {
		if i == 0 {
			w.Begin(name, "gauge", "1 for each alarm that is raised.")
		}
		w.Value(name, 1, "alarm_type", alarm.Alarm.String(), "server_id", peer.Hex(alarm.MemberID))
	}
}

func (s *service) writeQuotas(w *metrics.Writer) {
	quotas := s.member.Quotas()
	if len(quotas) == 0 {
		return
	}
	w.Begin(quota.UsedKeys, "gauge", "Keys under a prefix that has a quota.")
	for _, u := range quotas {
		w.Value(quota.UsedKeys, float64(u.Used.Keys), "prefix", u.Prefix)
	}
	w.Begin(quota.UsedBytes, "gauge", "Bytes of keys and values under a prefix that has a quota.")
	for _, u := range quotas {
		w.Value(quota.UsedBytes, float64(u.Used.Bytes), "prefix", u.Prefix)
	}
}

func one(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
