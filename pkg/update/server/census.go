package server

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/metrics"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

const (
	activeFor      = 24 * time.Hour      // a silent node is counted this long
	retention      = 30 * 24 * time.Hour // and remembered this long, as are samples
	sampleInterval = 5 * time.Minute
	maxVersions    = 8 // counted by name in a group; nodes can claim any number
	otherVersions  = "other"
)

// A sample is the number of active nodes by group and version.
type sample struct {
	Time   time.Time                 `json:"time"`
	Groups map[string]map[string]int `json:"groups"`
}

// A groupStatus is a group with the progress of its rollout.
type groupStatus struct {
	*policy.Group
	Target   string            `json:"target,omitempty"`  // the newest release that it may get
	Rollout  *manifest.Rollout `json:"rollout,omitempty"` // the publisher's schedule for Target
	Reached  float64           `json:"reached"`           // percent, by that schedule
	Halted   []string          `json:"halted,omitempty"`  // versions
	Nodes    int               `json:"nodes"`
	Current  int               `json:"current"` // nodes that run their platform's target or later, unless that is withdrawn
	Updating int               `json:"updating"`
	Failed   int               `json:"failed"`
	Versions map[string]int    `json:"versions"`

	Withdrawn int `json:"withdrawn"` // nodes that run a withdrawn release
	Returning int `json:"returning"` // those of them that the publisher has rolled back

	running map[manifest.Platform]map[string]int // nodes by version
}

// census returns the groups, sorted by name. The caller holds mu.
func (s *Server) census(m manifest.Manifest) []*groupStatus {
	now, byName := s.now(), map[string]*groupStatus{}
	for name, g := range s.groups {
		byName[name] = &groupStatus{Group: g.Clone(), Versions: map[string]int{}, running: map[manifest.Platform]map[string]int{}}
	}
	for _, n := range s.nodes {
		if now.Sub(n.LastSeen) > activeFor {
			continue
		}
		g := byName[n.Group]
		g.Nodes++
		g.Versions[n.Version]++
		platform := n.ReleasePlatform()
		if g.running[platform] == nil {
			g.running[platform] = map[string]int{}
		}
		g.running[platform][n.Version]++
		if n.State == policy.Failed {
			g.Failed++
		} else if n.State.Updating() {
			g.Updating++
		}
	}
	groups := []*groupStatus{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		byName[name].summarize(m, now)
		groups = append(groups, byName[name])
	}
	return groups
}

// summarize considers the platforms of the group's nodes, or all if it has none.
func (g *groupStatus) summarize(m manifest.Manifest, now time.Time) {
	for _, platform := range m.Platforms() {
		if g.Nodes > 0 && g.running[platform] == nil {
			continue
		}
		target := g.addRollouts(m.For(platform), now)
		g.addNodes(m.For(platform), target, g.running[platform])
	}
	g.limitVersions()
}

// addRollouts returns the newest release that the nodes of one platform may get, or "".
func (g *groupStatus) addRollouts(m manifest.Manifest, now time.Time) (target string) {
	// A halt matters until a later release that is open to all supersedes it.
	superseded := false
	for _, r := range slices.Backward(g.Releases(m)) {
		version, rollout := r.Image.Version, r.Channels[g.Channel]
		target = cmp.Or(target, version)
		if g.Target == "" || esp.CompareVersions(version, g.Target) > 0 {
			g.Target, g.Rollout, g.Reached = version, &rollout, rollout.Percent(now)
		}
		if !superseded || r.Required {
			g.addHalt(version)
		}
		openToAll := !rollout.Paused && rollout.Percent(now) == 100
		superseded = superseded || openToAll
	}
	return target
}

func (g *groupStatus) addHalt(version string) {
	if g.Group.Halted(version) && !slices.Contains(g.Halted, version) {
		g.Halted = append(g.Halted, version)
	}
}

func (g *groupStatus) addNodes(m manifest.Manifest, target string, nodes map[string]int) {
	for version, count := range nodes {
		running, _ := m.Find(version)
		if running.Withdrawn != "" {
			g.Withdrawn += count
		} else if target != "" && esp.CompareVersions(version, target) >= 0 {
			g.Current += count
		}
		if previous, recalled := m.RollbackTarget(version, g.Channel); recalled {
			g.Returning += count
			g.addHalt(previous.Image.Version)
		}
	}
}

// limitVersions keeps the commonest versions and the target, and sums up the others.
func (g *groupStatus) limitVersions() {
	all := g.Versions
	g.Versions = map[string]int{}
	for i, version := range slices.SortedFunc(maps.Keys(all), func(a, b string) int { return cmp.Or(all[b]-all[a], cmp.Compare(a, b)) }) {
		if i < maxVersions || version == g.Target {
			g.Versions[version] += all[version]
		} else {
			g.Versions[otherVersions] += all[version]
		}
	}
}

// sample counts the nodes now. The caller holds mu.
func (s *Server) sample(m manifest.Manifest) sample {
	result := sample{Time: s.now(), Groups: map[string]map[string]int{}}
	for _, g := range s.census(m) {
		if g.Nodes > 0 {
			result.Groups[g.Name] = g.Versions
		}
	}
	return result
}

func (s *Server) getMetrics(w http.ResponseWriter, _ *http.Request) {
	status := s.status()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	out := metrics.NewWriter(w)
	out.Counter("updateserver_omaha_requests_total", "Omaha requests.", float64(s.requests.Load()))
	out.Counter("updateserver_untracked_requests_total", "Omaha requests without the node token, or from nodes beyond the limit.", float64(s.untracked.Load()))
	out.Begin("updateserver_nodes", "gauge", "Nodes seen in the last 24 hours.")
	for _, g := range status.Groups {
		for _, version := range slices.Sorted(maps.Keys(g.Versions)) {
			out.Value("updateserver_nodes", float64(g.Versions[version]), "group", g.Name, "version", version)
		}
	}
	out.Begin("updateserver_withdrawn_nodes", "gauge", "Nodes that run a withdrawn release.")
	for _, g := range status.Groups {
		out.Value("updateserver_withdrawn_nodes", float64(g.Withdrawn), "group", g.Name)
	}
	out.Begin("updateserver_halted_rollouts", "gauge", "Rollouts that failures have halted.")
	for _, g := range status.Groups {
		out.Value("updateserver_halted_rollouts", float64(len(g.Halted)), "group", g.Name)
	}
	out.Begin("updateserver_metadata_expiry_timestamp_seconds", "gauge", "When each role's metadata expires.")
	for _, role := range status.Roles {
		out.Value("updateserver_metadata_expiry_timestamp_seconds", float64(role.Expires.Unix()), "role", role.Name)
	}
	out.Process()
	_ = out.Flush() // the client is gone
}
