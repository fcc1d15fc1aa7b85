// Package succession plans the commands that give a server the place of another: `nodectl replace` (Make), with --lost
// (MakeLost), and `nodectl install --restore` (MakeRestore). A plan is made from the present state, so a repeated command does
// what is left. The package has no I/O and no clock. Package apps reads the facts, and its Procedure takes the steps.
// See docs/adr/0181-replacing-a-node.md.
package succession

import (
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Facts are the cluster as a replacement sees it.
type Facts struct {
	Old, New Node
	// SkipsDNS says that the operator vouches that no domain leads to Old any more.
	SkipsDNS bool
	// GivenUp has APPLICATION or APPLICATION/SERVICE for the containers whose own files may go with Old.
	GivenUp []string
	Words   advice.Words

	// Groups are all that have a revision in effect, sorted by name, with the proxy and the configs for nodes.
	Groups []Group
	// Domains are the names that the proxy serves.
	Domains []string
	// BackupDirectory is the cluster's destination for backups, if that is a directory on each node.
	BackupDirectory string
	// Labelled names the nodes that have ProxyLabel for Old.
	Labelled []string
	Journal  CommandJournal
}

// A Node is one of the two.
type Node struct {
	// Entry has the labels that placement adds. Its Status is nil for a node that is down.
	registry.Entry
	// IsPending says that it is a server which is still to be installed, and has only a Name for people.
	IsPending    bool
	InKubernetes bool
	Contents
	// Stored is the data of all applications on it, also of removed ones.
	Stored  []project.Stored
	Records datarecord.Groups // nil if it has published none
	// ByHand has those of its containers that no group has deployed, and that are on the networks of applications.
	ByHand []project.Member
}

// Contents are what a node's engine says of itself.
type Contents struct {
	Architecture string
	// Containers are those of no application.
	Containers []Container
	Volumes    []Volume // all
}

// A Container is one of an engine.
type Container struct {
	Name string
	// Unit is the unit of its Quadlet file, or "".
	Unit string
	// WritableBinds are the paths of the node that it can write to.
	WritableBinds []string
}

// A Volume is one of an engine.
type Volume struct {
	Name, Path  string
	IsAnonymous bool
}

// A Group is an application, or a config for nodes if it has no Services.
type Group struct {
	Name     string
	Selector rollout.Selector
	// OnlyNode is set if the selector is just that node's name.
	OnlyNode string
	Services []Service
	// Units has a pattern for path.Match for each unit that the Quadlet files of a config become.
	Units []string
	// IsBehind says that the group selects the new node, which lacks its revision.
	IsBehind bool
	// IsHalfway says that its rollout has failed without a revert, and that the last revision which worked was on the old node.
	IsHalfway bool
}

// A Service is one of a Group.
type Service struct {
	project.Placement
	Nodes []string
	// Member is how other applications see it on their networks.
	Member project.Member
	// HasData includes the files that it has written to a mount which it does not declare as data.
	HasData, IsPerNode, IsStopped bool
	// OnlyReads says that it declares data, and can write to none of it.
	OnlyReads bool
	// HasPublicPorts says that clients reach it at its node's address.
	HasPublicPorts bool
	// BackupDirectory is its own repository, if that is a directory.
	BackupDirectory string
}

// A Wait is the state of the wait for DNS.
type Wait struct {
	// TTL is the longest that a record has had at the last look.
	TTL time.Duration `json:"ttl,omitempty"`
	// Until is when the last record that has led to Old expires in all caches. It is final if HasArrived.
	Until      time.Time `json:"until,omitzero"`
	HasArrived bool      `json:"arrived,omitempty"`
}

// Addresses returns the one or two that the cluster knows.
func (n Node) Addresses() []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{n.Address, n.SecondAddress}, func(a netip.Addr) bool { return !a.IsValid() })
}

// Group returns the zero value for an unknown name.
func (f Facts) Group(name string) Group {
	return lists.First(f.Groups, func(g Group) bool { return g.Name == name })
}

// On returns the services that a node has, or is to have.
func (g Group) On(node string) []Service {
	return slices.DeleteFunc(slices.Clone(g.Services), func(s Service) bool { return !slices.Contains(s.Nodes, node) })
}

// matches reports whether a node with some labels would run a service.
func (g Group) matches(s Service, labels registry.Labels) bool {
	return g.Selector.Matches(labels) && s.Matches(labels)
}

// servicesByGroup returns their names.
func (f Facts) servicesByGroup() map[string][]string {
	names := map[string][]string{}
	for _, g := range f.Groups {
		for _, s := range g.Services {
			names[g.Name] = append(names[g.Name], s.Name)
		}
	}
	return names
}

// hasLeftover reports whether Old has data that a service has used there.
func (f Facts) hasLeftover(application, service string) bool {
	return slices.ContainsFunc(f.Old.Stored, func(d project.Stored) bool {
		return d.Group == application && d.Leftover && slices.Contains(d.Services, service)
	})
}
