package agent

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	// clusterMaxAge limits the load that anonymous scrapes can put on the store.
	clusterMaxAge = 5 * time.Second
	// clusterTimeout leaves a scrape without a quorum well within Prometheus's 10 s.
	clusterTimeout = 4 * time.Second
)

// An exporter writes the metrics of a node and, on a replica, the metrics of the cluster.
type exporter struct {
	ctx context.Context // a read outlasts the scrape that began it
	env *Env

	mu      sync.Mutex
	cluster clusterSample
	read    time.Time
}

type nodeSample struct {
	name, version      string
	replica, connected bool
	topics             []string // of its problems
	drain              registry.Drain
	expiry             time.Time
	discovery          discovery.Status
}

type clusterSample struct {
	overview.Cluster
	groups []rollout.Status
}

func (e *exporter) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	m := metrics.NewWriter(w)
	node := sampleNode(e.env)
	node.write(m)
	if node.replica {
		e.sampleCluster().write(m)
	}
	m.Process()
	_ = m.Flush() // the client has gone
}

func sampleNode(env *Env) nodeSample {
	node, _ := env.Node()
	findings, _ := env.findings.get()
	isNoProblem := func(topic string) bool { return findings[topic].Severity != finding.Problem }
	observations, _ := env.observations.get()
	s := nodeSample{
		name: env.Name, version: osVersion(env.Root), replica: node.Replica, connected: env.Connected(),
		topics: slices.DeleteFunc(slices.Sorted(maps.Keys(findings)), isNoProblem), drain: observations.Drain,
	}
	if pair, err := env.Access.Certificate(); err == nil {
		s.expiry = pair.Leaf.NotAfter
	}
	s.discovery, _ = discovery.ReadStatus(env.Root) // a failure of that component is among the problems
	return s
}

// sampleCluster returns the zero value without a quorum.
func (e *exporter) sampleCluster() clusterSample {
	e.mu.Lock()
	defer e.mu.Unlock()
	if time.Since(e.read) < clusterMaxAge {
		return e.cluster
	}
	ctx, cancel := context.WithTimeout(e.ctx, clusterTimeout)
	defer cancel()
	var s clusterSample
	var err error
	s.Cluster, err = overview.Read(ctx, e.env.Store)
	if err == nil {
		s.groups, err = records.List(ctx, e.env.Store)
	}
	if err != nil {
		s = clusterSample{}
	}
	e.cluster, e.read = s, time.Now()
	return s
}

func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

func timestamp(t time.Time) float64 { return float64(max(0, t.Unix())) }

// gauges begins a metric, and returns a function that writes one of its values.
func gauges(m *metrics.Writer, name, help string) func(value float64, labels ...string) {
	m.Begin(name, "gauge", help)
	return func(value float64, labels ...string) { m.Value(name, value, labels...) }
}

func (s nodeSample) write(m *metrics.Writer) {
	info := gauges(m, "corebox_node_info", "The node's name, version and part in the store.")
	info(1, "node", s.name, "version", s.version, "replica", strconv.FormatBool(s.replica))
	m.Gauge("corebox_node_connected", "Whether a quorum of the store renews the node's lease.", flag(s.connected))
	m.Gauge("corebox_node_problems", "The number of problems that the node reports.", float64(len(s.topics)))
	problem := gauges(m, "corebox_node_problem", "1 for each problem that the node reports.")
	for _, topic := range s.topics {
		problem(1, "topic", topic)
	}
	drained := gauges(m, "corebox_node_drained", "Whether the node's services are withdrawn, by reason.")
	for _, by := range []string{registry.ByOperator, "restart", "rollout", "shutdown", "update"} {
		drained(flag(slices.Contains(s.drain.By, by)), "by", by)
	}
	m.Gauge("corebox_node_certificate_expiry_timestamp_seconds", "When the node's certificate expires; 0 if it is unreadable.", timestamp(s.expiry))
	healthy := gauges(m, "corebox_service_healthy", "Whether a service of this node passes its check.")
	for _, service := range s.discovery.Services {
		healthy(flag(service.Passing), "service", service.Name, "id", service.ID)
	}
	healthy = gauges(m, "corebox_template_healthy", "Whether a template's last rendering, check and reload succeeded.")
	for _, template := range s.discovery.Templates {
		healthy(flag(template.Rendered), "template", template.Name)
	}
}

func (s clusterSample) write(m *metrics.Writer) {
	m.Gauge("corebox_cluster_quorum", "Whether this replica can read through a quorum. Without one, the other metrics of the cluster are absent.", flag(s.Store.Quorum))
	if !s.Store.Quorum {
		return
	}
	m.Gauge("corebox_cluster_voters", "The number of the store's voters.", float64(s.Store.Voters))
	m.Gauge("corebox_cluster_live_voters", "The number of voters that are up.", float64(s.Store.LiveVoters))
	alarm := gauges(m, "corebox_cluster_store_alarm", "1 for each alarm of the store.")
	for _, name := range s.Store.Alarms {
		alarm(1, "alarm", name)
	}
	m.Gauge("corebox_cluster_backup_snapshot_timestamp_seconds", "When the newest snapshot of the backups was taken; 0 if none is known.", timestamp(s.Store.Backup.Snapshot))
	s.writeNodes(m)
	s.writeUpgrades(m)
	listed := gauges(m, "corebox_cluster_problem", "1 for each entry of 'nodectl problems'.")
	for _, p := range s.Problems(s.groups) {
		listed(1, "node", p.Node, "group", p.Group, "topic", p.Topic, "warning", strconv.FormatBool(p.Warning))
	}
	halted := gauges(m, "corebox_cluster_rollout_halted", "Whether a group's latest revision has failed.")
	for _, g := range s.groups {
		if !g.Gone() {
			halted(flag(g.Halted()), "group", g.Name)
		}
	}
	problem := gauges(m, "corebox_cluster_group_problem", "Whether a group has no live node, or is on nodes and not in the store.")
	for _, g := range s.groups {
		if !g.Gone() {
			problem(flag(g.Problem != ""), "group", g.Name)
		}
	}
}

func (s clusterSample) writeUpgrades(m *metrics.Writer) {
	all := s.Upgrades.Statuses()
	halted := gauges(m, "corebox_cluster_upgrade_halted", "Whether a failure has halted the upgrade to a version.")
	for _, u := range all {
		halted(flag(u.Phase == upgrades.Halted), "upgrade", u.Name, "version", u.Version)
	}
	nodes := gauges(m, "corebox_cluster_upgrade_nodes", "The number of an upgrade's nodes, by their state in 'nodectl upgrade --status'.")
	for _, u := range all {
		counts := map[upgrades.Standing]int{}
		for _, n := range u.Nodes {
			counts[n.Standing]++
		}
		for _, state := range slices.Sorted(maps.Keys(counts)) {
			nodes(float64(counts[state]), "upgrade", u.Name, "version", u.Version, "state", string(state))
		}
	}
}

// writeNodes has no series for a healthy node, so that a large cluster's page stays small.
func (s clusterSample) writeNodes(m *metrics.Writer) {
	counts := map[overview.Health]int{}
	down := gauges(m, "corebox_cluster_node_down", "1 for each node that is down or cut off.")
	for _, n := range s.Nodes {
		counts[n.Health]++
		if n.Health == overview.Down {
			down(1, "node", n.Name)
		}
	}
	unreachable := gauges(m, "corebox_cluster_node_unreachable", "1 for each live node that does not respond at its advertised address.")
	isAboutAddress := func(f finding.Finding) bool { return f.Kind == finding.Unreachable }
	for _, n := range s.Nodes {
		if slices.ContainsFunc(judge.Node(n.Name, n.Status), isAboutAddress) {
			unreachable(1, "node", n.Name)
		}
	}
	nodes := gauges(m, "corebox_cluster_nodes", "The number of nodes, by their status in 'nodectl nodes'.")
	for _, health := range []overview.Health{overview.Healthy, overview.Unhealthy, overview.Down} {
		nodes(float64(counts[health]), "status", string(health))
	}
}
