package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The files recovery*.go plan how the groups of a lost cluster come back on one node. That plan is made before the node is
// installed, so it has no facts of a running cluster. Each GroupRecovery then becomes an Intent, and gets a Plan like any other.

// A LostCluster is what the destination of the backups has of a cluster.
type LostCluster struct {
	ID        string
	Ancestors []string  // the IDs of the clusters that it has replaced
	Replaced  time.Time // when another has replaced it, if that was after this state
	Nodes     []LostNode
	Groups    []SavedGroup
	Secrets   map[string]rollout.Selector // by name
	Backups   project.ClusterBackup
	// Listings has the repositories in the destination by application, and the services' own by APPLICATION/SERVICE.
	// They are in the order of backups.Sort.
	Listings      map[string]SnapshotList
	HasKubernetes bool
	Gaps          []string // see saved.Cluster
	// Clash says why a node cannot have two configs, or returns "". It must have no effects.
	Clash func(a, b SavedGroup) string
}

// A LostNode is a node of a LostCluster.
type LostNode struct {
	Name, Architecture, MachineID string
	Labels, Granted               registry.Labels
	IsReplica                     bool
}

// A SavedGroup is the revision that a group of a LostCluster had in effect.
type SavedGroup struct {
	Name        string
	Revision    rollout.Revision
	Document    []byte
	Definitions map[string][]byte // packed, by ID, with the group's salt
	Former      []string          // the names that it had before, newest first
	CopyOf      string            // see project.Cause
	Images      []PulledImage
	Restored    map[string]string // the Sources of that Cause
	Places      datarecord.Group
}

// A SnapshotList is the content of a repository, or the failure to read it.
type SnapshotList struct {
	Snapshots []transfer.Snapshot
	Err       error
}

// A Successor is the node that gets the groups, with the operator's choices.
type Successor struct {
	Name, Architecture string
	Labels             registry.Labels
	// KeepsLabels says that the node gets no further labels, because an earlier run has chosen them.
	KeepsLabels bool
	// TakesOnePlace says that it gets only what the lost node with its name had.
	TakesOnePlace bool
	// HasPeers says that its cluster has other nodes by now.
	HasPeers bool
	// IsRehearsal leaves out the configs for nodes, whose units cannot be kept from the outside.
	IsRehearsal bool
	// Back has the groups that an earlier run has brought back, and says whether each is on this node.
	Back map[string]bool

	EmptyVolumes []string // APPLICATION or APPLICATION/SERVICE: may start without the data that has no backup
	DataFrom     []string // the IDs of snapshots, or APPLICATION/NUMBER for backups, that take the place of the latest ones
}

// A Recovery is the plan for a LostCluster.
type Recovery struct {
	Node   string
	Labels registry.Labels // that the node is granted
	// Reselected names the secrets whose selectors cannot match the node. They get RestoredLabel as their selector.
	Reselected []string
	Groups     []*GroupRecovery // each AFTER the groups that it needs, unless it has Held services
	// Others are the lost nodes whose place the node does not take.
	Others []registry.Node

	hasKubernetes bool
	gaps          []string
	unrehearsed   []string
}

// A GroupRecovery is the plan for one group.
type GroupRecovery struct {
	SavedGroup
	// IsBack says that an earlier run has brought the group back.
	IsBack bool
	// IsRemoved says that the owner has since removed the group, or has given it up. It then needs nothing, so IsBack is true too.
	IsRemoved bool
	// Obstacle says why the group stays away, and names a way on. It is empty if the group can come back.
	Obstacle string
	Notes    []string

	Selector rollout.Selector
	Pinned   []string // the services whose constraints give way to the node's name
	IsIdle   bool     // this node gets nothing of it: it is a config that no node had, or only LostNodes had it

	// LostNodes names those of the Others that had the config, or a service, which this node does not get.
	// LostDebts and LostBackups are for such services. The other fields leave them out.
	LostNodes   []string
	LostDebts   datarecord.Group
	LostBackups map[runs.Task]runs.Record

	Sources   []DataSource
	Writers   []string // the services that have snapshots of undeclared mounts
	Overrides project.Consents
	// Migrates says that all migrations run, because some data that they may work on is empty or older.
	Migrates bool

	// Awaits names the groups without which it must not start.
	Awaits []string
	// Held names the services that start only after all groups, because applications need each other in a circle.
	Held []string
	// Disks are the mount points at which the node needs a disk for the group's data. Whoever finds the Debts sets them.
	Disks []string

	manifest project.Manifest
	services []project.Service
	nodes    map[string][]string // the lost nodes of each service
	needs    []need
	named    []string // the operator's choices among its backups
	unsaved  []string // the services that lack data
	unknown  string   // why those may have backups all the same
	doubtful []string // the images that the node may be unable to get
}

// PlanRecovery fails only for options that name nothing. Whatever is wrong with one group is that group's Obstacle.
func PlanRecovery(lost LostCluster, to Successor) (c Recovery, err error) {
	c = Recovery{Node: to.Name, hasKubernetes: lost.HasKubernetes, gaps: lost.Gaps}
	lost.Nodes = slices.Concat(lost.Nodes, lost.formerNodes())
	c.Others, err = lost.leftBy(to)
	if err != nil {
		return Recovery{}, err
	}
	for _, g := range lost.Groups {
		if to.IsRehearsal && !project.IsManifest(g.Document) {
			c.unrehearsed = append(c.unrehearsed, g.Name)
			continue
		}
		r := newGroupRecovery(lost, g, to)
		r.inheritBackups(lost)
		if to.TakesOnePlace {
			r.leaveToOthers(lost, to.Name)
		}
		c.Groups = append(c.Groups, r)
	}
	slices.SortFunc(c.Groups, func(a, b *GroupRecovery) int { return cmp.Or(a.rank()-b.rank(), strings.Compare(a.Name, b.Name)) })
	if err := c.checkChoices(lost, to); err != nil {
		return Recovery{}, err
	}
	if err := c.fit(lost, to); err != nil {
		return Recovery{}, err
	}
	for _, r := range c.Groups {
		r.chooseData(lost, to)
		if r.IsBack && !to.Back[r.Name] { // it is given up, or on another node, so it fills no place that others share
			r.Sources = nil
		}
	}
	for _, r := range c.Groups {
		c.findData(r, to)
	}
	c.findNeeds(lost)
	c.order()
	c.findConflicts(lost, to)
	c.holdUpClients()
	for _, r := range c.Groups {
		r.Migrates = c.mustMigrate(r)
		if label := r.Revision.Strategy.ByLabel; label != "" && !r.IsBack && len(r.LostNodes) == 0 && to.Labels[label]+c.Labels[label] == "" {
			r.notef("it loses the option --by-label %s, because %s lacks that label; set it again when your nodes have it", label, to.Name)
		}
	}
	return c, nil
}

// formerNodes returns the nodes that only the groups name: a removed one, or one of the cluster that a pending group is from.
func (l LostCluster) formerNodes() (all []LostNode) {
	for _, g := range l.Groups {
		named := lists.Map(g.Revision.Services, func(p project.Placement) project.DataNode { return p.DataNode })
		name, isByName := strings.CutPrefix(g.Revision.Selector.String(), project.NameLabel+"=")
		if isByName && len(g.Revision.Selector) == 1 && project.IsManifest(g.Document) {
			named = append(named, project.DataNode{Node: name})
		}
		for _, one := range named {
			isKnown := slices.ContainsFunc(slices.Concat(l.Nodes, all), func(n LostNode) bool { return n.Name == one.Node })
			if one.Node != "" && !isKnown {
				all = append(all, LostNode{Name: one.Node, MachineID: one.Machine})
			}
		}
	}
	return all
}

func newGroupRecovery(lost LostCluster, g SavedGroup, to Successor) *GroupRecovery {
	r := &GroupRecovery{SavedGroup: g, Selector: g.Revision.Selector, nodes: map[string][]string{}}
	_, r.IsBack = to.Back[g.Name]
	if !project.IsManifest(g.Document) {
		return r
	}
	if err := r.readServices(); err != nil {
		r.manifest, r.services = project.Manifest{}, nil
		r.refusef("%v; %s", err, wayByProject)
	}
	r.checkImages(to)
	for _, e := range r.manifest.Services {
		for _, n := range lost.Nodes {
			isAway := e.DataNode.Node != "" && e.DataNode.Node != n.Name
			hasRun := e.DataNode.Node == n.Name || !isAway && r.Selector.Matches(n.facts()) && e.Constraints.Matches(n.facts())
			if hasRun {
				r.nodes[e.Name] = append(r.nodes[e.Name], n.Name)
			}
		}
	}
	return r
}

func (r *GroupRecovery) readServices() (err error) {
	r.manifest, err = project.ParseManifest(r.Document)
	if err != nil {
		return err
	}
	for _, e := range r.manifest.Services {
		s, err := project.ParseService(r.Definitions[e.DefinitionID])
		if err != nil {
			return err
		}
		r.services = append(r.services, s)
	}
	return nil
}

// IsApplication is false for a config for nodes.
func (r *GroupRecovery) IsApplication() bool { return project.IsManifest(r.Document) }

// rank puts the configs first, which may mount the disks for data, and then the proxy, whose settings the domains need.
func (r *GroupRecovery) rank() int {
	switch {
	case !r.IsApplication():
		return 0
	case r.Name == project.ProxyGroup:
		return 1
	}
	return 2
}

// refusef keeps the first obstacle. Nothing stands in the way of a group that is back.
func (r *GroupRecovery) refusef(format string, args ...any) {
	if r.Obstacle == "" && !r.IsBack {
		r.Obstacle = fmt.Sprintf(format, args...)
	}
}

func (r *GroupRecovery) notef(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Find returns nil for a name that the lost cluster did not have.
func (c Recovery) Find(name string) *GroupRecovery {
	return lists.First(c.Groups, func(r *GroupRecovery) bool { return r.Name == name })
}

func (c Recovery) checkChoices(lost LostCluster, to Successor) error {
	for _, choice := range to.EmptyVolumes {
		name, service, hasService := strings.Cut(choice, "/")
		r := c.Find(name)
		if r == nil || !r.IsApplication() {
			return fmt.Errorf("--empty-volumes takes APPLICATION or APPLICATION/SERVICE, and the saved cluster has no application %q", name)
		}
		isHere := slices.Contains(project.NamesOf(r.services), service)
		if r.IsIdle || !isHere && len(r.nodes[service]) > 0 {
			return fmt.Errorf("--empty-volumes: %s was not on %s; give that option to 'nodectl replace --lost' for its node", choice, to.Name)
		}
		if hasService && !isHere {
			return fmt.Errorf("--empty-volumes: %s has no service %q", name, service)
		}
	}
	for _, choice := range to.DataFrom {
		if err := c.assignChoice(lost, choice); err != nil {
			return err
		}
	}
	return nil
}
