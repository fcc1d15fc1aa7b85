// Package overview says how a cluster is doing. `nodectl nodes`, the dashboard and noded's
// metrics all show its result, so they cannot disagree. It needs only the role reader.
// See docs/adr/0050-node-problems.md.
package overview

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// Health is a node's state in a word.
type Health string

// The states.
const (
	Healthy   Health = "healthy"
	Unhealthy Health = "unhealthy" // it has a problem
	Down      Health = "down"      // or cut off
	Unknown   Health = "unknown"   // the store has no quorum
)

// A StoreRole is what a node does for the store.
type StoreRole string

// The roles.
const (
	Voter   StoreRole = "voter"
	Learner StoreRole = "learner"
	Watcher StoreRole = "watcher"
	NoRole  StoreRole = "none" // a replica that is no member yet
)

// The values of Node.Drain.
const (
	Draining = "draining"
	Drained  = "drained"
)

// A Node is a member with all that is known of it. Its Status.Problems include those that only
// others can see.
type Node struct {
	registry.Entry
	Health    Health    `json:"health"`
	Store     StoreRole `json:"store"`
	Leader    bool      `json:"leader,omitempty"`
	Drain     string    `json:"drain,omitempty"`
	DrainedBy []string  `json:"drainedBy,omitempty"`
	LastSeen  time.Time `json:"lastSeen,omitzero"` // of a node that is down, if a replica saw it go
	// Version is that of its status or, if a replica saw it go, the last that it had.
	Version string `json:"version,omitempty"`
	// Behind is set by Cluster.WithLags.
	Behind []Lag `json:"behind,omitempty"`
	// Tunnel is the worst state of its traffic with the other nodes that are up. It is empty if there is none, or no quorum.
	Tunnel tunnel.State `json:"tunnel,omitempty"`
}

// Store is the state of the store as a whole.
type Store struct {
	Quorum     bool            `json:"quorum"`
	Leader     string          `json:"leader,omitempty"` // a node's name
	Voters     int             `json:"voters"`
	LiveVoters int             `json:"liveVoters"`
	Alarms     []string        `json:"alarms,omitempty"`
	Backup     registry.Backup `json:"backup,omitzero"`
}

// A Cluster is the result of Read.
type Cluster struct {
	Nodes    []Node
	Store    Store
	Revision int64
	Upgrades upgrades.State // of the operating system

	expiring      []finding.Finding            // credentials
	imageWarnings map[string]map[string]string // by group and topic
	// declared has the labels of corebox.yaml, by node.
	declared map[string]registry.Declaration
	// proxyReports are by node and domain.
	proxyReports map[string]map[string]project.Certificate
	notBack      []string // the groups that a recent recovery has not finished
	followed     gitsource.Record
	lacksAlerts  bool // see layout.NoAlerts
}

// Followed returns the repository that the cluster follows, and how far it has got.
func (c Cluster) Followed() gitsource.Record { return c.followed }

// facts are what Read has found in the store.
type facts struct {
	quorum   bool
	entries  []registry.Entry
	members  []*pb.Member
	leader   uint64
	errors   []string // of the replica that responded
	orders   map[string]registry.DrainOrder
	lastSeen map[string]time.Time

	lastVersions map[string]registry.LastVersion
}

func (f facts) cluster() Cluster {
	c := Cluster{Nodes: []Node{}, Store: Store{Quorum: f.quorum, Alarms: alarms(f.errors)}}
	unreachable := f.unreachable()
	c.Store.Voters = lists.Count(f.members, func(m *pb.Member) bool { return !m.IsLearner })
	tunnels := map[string]tunnel.Report{}
	for _, e := range f.entries {
		if e.Status != nil && f.quorum {
			tunnels[e.Name] = e.Status.Tunnel
		}
	}
	summaries := tunnel.Summaries(tunnels)
	for _, e := range f.entries {
		n := f.node(e, c.Store.Alarms, unreachable)
		n.Tunnel = summaries[e.Name]
		if n.Leader {
			c.Store.Leader = n.Name
		}
		if n.Store == Voter && n.runsKVD() {
			c.Store.LiveVoters++
		}
		if n.Replica && n.Status != nil && n.Status.Backup.Snapshot.After(c.Store.Backup.Snapshot) {
			c.Store.Backup = n.Status.Backup
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

// Voters returns the pool of the store's quorum.
func (c Cluster) Voters() permit.Pool {
	members := map[string]permit.Health{}
	for _, n := range c.Nodes {
		switch {
		case n.Store != Voter:
		case !n.runsKVD():
			members[n.Name] = permit.Broken
		case n.IsStopping():
			members[n.Name] = permit.Drained
		default:
			members[n.Name] = permit.Working
		}
	}
	for i := len(members); i < c.Store.Voters; i++ {
		members[fmt.Sprint("voter without a node ", i)] = permit.Broken
	}
	return permit.Pool{IsQuorum: true, Members: members}
}

// IsStopping reports whether a node is drained for a shutdown or an update.
func (n Node) IsStopping() bool {
	return slices.Contains(n.DrainedBy, "shutdown") || slices.Contains(n.DrainedBy, "update")
}

// runsKVD relies on noded, which reports the topic "replica" while its own kvd is not ready.
func (n Node) runsKVD() bool {
	live := n.Health == Healthy || n.Health == Unhealthy
	return live && !slices.ContainsFunc(judge.Node(n.Name, n.Status), isAboutKVD)
}

func isAboutKVD(f finding.Finding) bool { return f.Kind == finding.Replica }

// HealthTopic is that of the problem which lists a node's failed checks.
const HealthTopic = "failed health checks"

type endpoint struct {
	node    string
	address netip.Addr
}

// unreachable believes replicas only, so that a watcher cannot make other nodes look unhealthy.
func (f facts) unreachable() map[endpoint]string {
	problems := map[endpoint]string{}
	for _, e := range f.entries {
		if !e.Replica || e.Status == nil {
			continue
		}
		for _, u := range e.Status.Unreachable {
			port := netip.AddrPortFrom(u.Address, layout.EnginePort)
			problems[endpoint{u.Node, u.Address}] = fmt.Sprintf("%s cannot connect to %s (%s); check its subnet and the firewalls", e.Name, port, u.Reason)
		}
	}
	return problems
}

// amend returns a copy of a node's status, with the problems that only others can see.
func amend(e registry.Entry, alarms []string, unreachable string) *registry.Status {
	status := *e.Status
	status.Problems, status.Findings = slices.Clone(status.Problems), slices.Clone(status.Findings)
	add := func(f finding.Finding) {
		if line := f.Topic() + ": " + f.Error(); !slices.Contains(status.Problems, line) {
			status.Problems, status.Findings = append(status.Problems, line), append(status.Findings, f)
		}
	}
	if unreachable != "" {
		add(finding.Finding{Kind: finding.Unreachable, Cause: unreachable})
	}
	if e.Replica {
		for _, alarm := range alarms { // an alarm may keep the replica from writing its own report
			add(finding.New(describeAlarm(alarm)))
		}
		return &status
	}
	// A node that was just demoted still misses its kvd.
	status.Findings = slices.DeleteFunc(status.Findings, isAboutKVD)
	status.Problems = slices.DeleteFunc(status.Problems, func(line string) bool { return strings.HasPrefix(line, string(finding.Replica)+": ") })
	return &status
}

func (f facts) node(e registry.Entry, alarms []string, unreachable map[endpoint]string) Node {
	n := Node{Entry: e, Store: Watcher}
	if e.Status != nil {
		n.Status = amend(e, alarms, unreachable[endpoint{e.Name, e.Address}])
		n.Version = e.Status.Version
	}
	switch {
	case !f.quorum:
		n.Health = Unknown
	case n.Status == nil:
		n.Health = Down
	case len(n.Status.Problems) > 0:
		n.Health = Unhealthy
	default:
		n.Health = Healthy
	}
	if n.Status == nil {
		n.LastSeen = f.lastSeen[e.Name]
		if last := f.lastVersions[e.Name]; last.Seen.Equal(n.LastSeen) {
			n.Version = last.Version
		}
	}
	if e.Replica {
		n.Store, n.Leader = f.storeRole(e.Node)
	}
	n.Drain, n.DrainedBy = f.drain(e)
	return n
}

func (f facts) storeRole(n registry.Node) (role StoreRole, leads bool) {
	m := authority.MemberOf(f.members, n.Name, n.Address)
	switch {
	case m == nil:
		return NoRole, false
	case m.IsLearner:
		return Learner, false
	}
	return Voter, f.quorum && m.ID == f.leader
}

func (f facts) drain(e registry.Entry) (state string, by []string) {
	order, found := f.orders[e.Name]
	ordered := found && order.Joined.Equal(e.Joined)
	switch {
	case ordered && e.Status == nil:
		return Drained, []string{registry.ByOperator}
	case e.Status == nil:
		return "", nil
	case ordered && !slices.Contains(e.Status.Drain.By, registry.ByOperator):
		return Draining, append([]string{registry.ByOperator}, e.Status.Drain.By...)
	case len(e.Status.Drain.By) == 0:
		return "", nil
	case e.Status.Drain.Done:
		return Drained, e.Status.Drain.By
	}
	return Draining, e.Status.Drain.By
}
