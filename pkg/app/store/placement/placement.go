// Package placement decides on which nodes the services of a Compose project run, and refuses a project
// that cannot work there. It has no I/O. Package catalog calls it before it stores a revision.
// It runs on the workstation, and on the replicas, where the coordinator and the blob server call it.
package placement

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Request is a project and the nodes of a cluster.
type Request struct {
	Group     string
	Words     advice.Words // of the advice in refusals
	Selector  rollout.Selector
	Entries   []project.Entry
	Services  []project.Service // in the order of Entries
	Before    []Earlier         // of the last revision
	Running   []project.Service // of the revisions that nodes may have
	DataNodes map[string]project.DataNode
	Hash      func([]byte) string // for the keys of DataNodes
	MayMove   []string            // the services that may start without their data, or whose data is brought
	MaySplit  []string            // the services that may be separated from data that they share

	Ran       map[string][]string // the nodes of each service in the revision in effect
	Unchanged bool                // that revision has the same services
	GoesBack  bool                // the images are from an earlier revision, whatever their tags name now

	Nodes  []registry.Node // sorted, with their facts
	Online []string
}

// Earlier is a service of another revision.
type Earlier struct {
	project.Service
	DataNode project.DataNode
	// IsTied says that it has a data node, even if the coordinator has only chosen that node afterwards.
	IsTied bool
	// Unguarded says that its node cannot be relied on to refuse a loss: it is down, or may not know the service by this name.
	Unguarded bool
}

func asDataNode(n registry.Node) project.DataNode {
	return project.DataNode{Node: n.Name, Machine: n.MachineID}
}

func namesOf(nodes []registry.Node) (names []string) {
	return lists.Map(nodes, func(n registry.Node) string { return n.Name })
}

func (p Request) index(service string) int {
	return slices.IndexFunc(p.Entries, func(e project.Entry) bool { return e.Name == service })
}

// NodesOf returns the nodes that run the ith service.
func (p Request) NodesOf(i int) []registry.Node {
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(n registry.Node) bool {
		return !p.Selector.Matches(n.Labels) || !p.Entries[i].Matches(n.Labels)
	})
}

func (p Request) runsOn(service string, n registry.Node) bool {
	i := p.index(service)
	return i >= 0 && p.Entries[i].Matches(n.Labels)
}

// Place completes Entries and DataNodes.
func (p Request) Place() error {
	for _, name := range p.MayMove {
		if p.index(name) < 0 {
			return fmt.Errorf("--empty-volumes: the project has no service %q", name)
		}
	}
	if !slices.ContainsFunc(p.Nodes, func(n registry.Node) bool { return p.Selector.Matches(n.Labels) }) {
		way := "'nodectl nodes' shows the labels"
		for _, s := range p.Before {
			if s.DataNode.Node != "" && p.isGone(s.DataNode) && s.Tasks().Backup != nil {
				way = fmt.Sprintf("%s is gone, so restore a backup with %s", s.DataNode.Node, p.Words.Quote("restore", p.Group, "--to", "NODE"))
			}
		}
		return fmt.Errorf("the selector %q matches no node; %s", p.Selector, way)
	}
	for i := range p.Entries {
		p.Entries[i].DataNode = project.DataNode{}
	}
	if err := p.forEach(p.checkMatch, p.checkLock, p.checkSharers, p.placeData); err != nil {
		return err
	}
	p.TieCompanions()
	return p.forEach(p.checkLeftBehind, p.placeOnce, p.checkSplits, p.checkNodes, p.checkClaims)
}

// forEach takes one step for all services, and then the next.
func (p Request) forEach(steps ...func(i int) error) error {
	for _, step := range steps {
		for i := range p.Entries {
			if err := step(i); err != nil {
				return fmt.Errorf("service %s %w", p.Entries[i].Name, err)
			}
		}
	}
	return nil
}

func (p Request) checkMatch(i int) error {
	old := p.earlier(p.Entries[i].Name)
	if offer := p.offerRestore(old.Name, old.DataNode, registry.Node{Name: "NODE"}); offer != "" && len(p.NodesOf(i)) == 0 {
		return fmt.Errorf("would run nowhere, and has its data on %s; %s", old.DataNode.Node, offer)
	}
	if len(p.NodesOf(i)) == 0 {
		return fmt.Errorf("would run nowhere: no node of the group matches its constraints (%s); 'nodectl nodes' shows the labels", p.Entries[i].Constraints)
	}
	return nil
}

// checkLock refuses to give a service or an address another lock. The first node of the rollout
// would get the new lock while the holder of the old lock is still active.
func (p Request) checkLock(i int) error {
	s := p.Services[i]
	for _, old := range p.Running {
		if s.Lock == nil || old.Lock == nil || old.Lock.Name == s.Lock.Name {
			continue
		}
		addresses := strings.Fields(s.Lock.Address)
		takesAddress := slices.ContainsFunc(strings.Fields(old.Lock.Address), func(a string) bool { return slices.Contains(addresses, a) })
		if old.Name == s.Name || takesAddress {
			return fmt.Errorf("would be active under the lock %s while another node still holds %s; keep the name with x-corebox.lock, or first set a revision without the service %s",
				s.Lock.Name, old.Lock.Name, old.Name)
		}
	}
	return nil
}

// placeData keeps a service on the node that has its volumes.
func (p Request) placeData(i int) error {
	s, nodes := p.Services[i], p.NodesOf(i)
	if len(s.Data) == 0 || s.PerNode {
		return nil
	}
	if s.Lock != nil {
		return fmt.Errorf("keeps data in %s, which ties it to one node, so it would have no standbys; add 'volumes: per-node' to its x-corebox if a standby may start with data of its own, or else remove 'standby'",
			s.Data[0])
	}
	// Of the nodes that match, a node that has the data wins, so that a new node changes nothing.
	for _, data := range s.Data {
		dataNode, known := p.DataNodes[p.Hash([]byte(data))]
		at := slices.IndexFunc(nodes, func(n registry.Node) bool { return asDataNode(n) == dataNode })
		switch {
		case !known:
		case at >= 0:
			nodes = nodes[at : at+1]
		case !slices.Contains(p.MayMove, s.Name):
			return fmt.Errorf("has its data on %s, and would start on %s without it; %s; --empty-volumes %s starts it with the volumes that the other node has, or with empty ones",
				describeDataNode(dataNode, nodes), strings.Join(namesOf(nodes), ", "), p.waysToKeep(s.Name, dataNode, nodes[0]), s.Name)
		}
	}
	nodes = p.besideEarlierData(i, nodes)
	if len(nodes) > 1 {
		return fmt.Errorf("keeps data in %s, and would run on %s; choose one node with --selector or deploy.placement.constraints, mount it read-only (:ro) if it is a directory of files, or add 'x-corebox: {volumes: per-node}' to give each node data of its own",
			s.Data[0], strings.Join(namesOf(nodes), ", "))
	}
	p.Entries[i].DataNode = asDataNode(nodes[0])
	for _, data := range s.Data {
		p.DataNodes[p.Hash([]byte(data))] = p.Entries[i].DataNode
	}
	return nil
}

// checkLeftBehind refuses a loss of data that no node would notice in time.
func (p Request) checkLeftBehind(i int) error {
	s, nodes := p.Services[i], p.NodesOf(i)
	for _, old := range p.Before {
		hadData := len(old.Data) > 0 && old.DataNode != project.DataNode{}
		if hadData && p.succeeds(s, old) && p.leavesUnnoticed(i, old) && !slices.Contains(p.MayMove, s.Name) {
			way := cmp.Or(p.offerRestore(old.Name, old.DataNode, nodes[0]), "keep its node and its mounts, and change its name in a revision of its own")
			return fmt.Errorf("would start on %s without the data that %s has on %s; %s, or give the data up with --empty-volumes %s",
				strings.Join(namesOf(nodes), ", "), old.Name, describeDataNode(old.DataNode, nodes), way, s.Name)
		}
	}
	return nil
}

// leavesUnnoticed takes a service and its earlier version. To a node, a service that leaves it, or that has both
// a new name and other mounts, looks like a removal. The node judges the rest, and knows whether anything was written.
func (p Request) leavesUnnoticed(i int, old Earlier) bool {
	s := p.Services[i]
	stays := slices.ContainsFunc(p.NodesOf(i), func(n registry.Node) bool { return asDataNode(n) == old.DataNode })
	switch {
	case !stays:
		return true
	case s.Name != old.Name:
		places := slices.Clone(old.Data)
		for at := range places {
			if slices.Contains(p.Online, old.DataNode.Node) {
				places[at] = project.RenameData(places[at], old.Name, s.Name)
			}
		}
		return !keepAll(places, p.Services...)
	}
	return old.Unguarded && !keepAll(old.Data, s)
}

// keepAll reports whether each of some places is a service's.
func keepAll(places []string, services ...project.Service) bool {
	return !slices.ContainsFunc(places, func(data string) bool {
		return !slices.ContainsFunc(services, func(s project.Service) bool { return slices.Contains(s.Data, data) })
	})
}

// succeeds reports whether a service continues an earlier service. Under a new name, its image tells.
func (p Request) succeeds(s project.Service, old Earlier) bool {
	if s.Name == old.Name {
		return true
	}
	isNew := !slices.ContainsFunc(p.Before, func(other Earlier) bool { return other.Name == s.Name })
	return isNew && p.index(old.Name) < 0 && s.Repository() == old.Repository()
}

// waysToKeep says how a service that is to run on another node keeps its data.
func (p Request) waysToKeep(service string, dataNode project.DataNode, to registry.Node) string {
	if offer := p.offerRestore(service, dataNode, to); offer != "" {
		return offer
	}
	if p.isGone(dataNode) {
		return "that node is gone, and the service has no backup"
	}
	if !slices.Contains(p.Online, dataNode.Node) {
		return "that node is down, and the service has no backup, so only that node can bring the data back"
	}
	return fmt.Sprintf("bring the data along first with %s, or let the service match %s again", p.Words.Quote("move", p.Group, service, "--to", to.Name), dataNode.Node)
}

func (p Request) isGone(dataNode project.DataNode) bool {
	return !slices.ContainsFunc(p.Nodes, func(n registry.Node) bool { return asDataNode(n) == dataNode })
}

// offerRestore returns "" unless a service's data node is down or gone, and a backup has some of its data.
func (p Request) offerRestore(service string, dataNode project.DataNode, to registry.Node) string {
	if !p.isGone(dataNode) && slices.Contains(p.Online, dataNode.Node) {
		return ""
	}
	for _, s := range p.Services {
		if s.Tasks().Backup != nil && p.earlier(service).SharedWith(s) != "" {
			return fmt.Sprintf("that node is down or gone, so restore a backup with %s", p.Words.Quote("restore", p.Group, s.Name, "--to", to.Name))
		}
	}
	return ""
}

func describeDataNode(dataNode project.DataNode, nodes []registry.Node) string {
	if slices.ContainsFunc(nodes, func(n registry.Node) bool { return n.Name == dataNode.Node && asDataNode(n) != dataNode }) {
		return "a former node that was also named " + dataNode.Node
	}
	return dataNode.Node
}

// placeOnce chooses the node of a service that runs once for the revision.
func (p Request) placeOnce(i int) error {
	e, s := &p.Entries[i], p.Services[i]
	if !e.Once || s.PerNode || len(s.Data) > 0 {
		return nil
	}
	rank := func(n registry.Node) (points int) {
		if p.missingNeighbour(i, n) == "" {
			points += 4
		}
		if slices.Contains(p.Online, n.Name) {
			points += 2
		}
		// The same node again keeps the digest of an unchanged project.
		if slices.ContainsFunc(p.Before, func(old Earlier) bool { return old.Name == e.Name && old.DataNode == asDataNode(n) }) {
			points++
		}
		return points
	}
	e.DataNode = asDataNode(slices.MaxFunc(p.NodesOf(i), func(a, b registry.Node) int { return rank(a) - rank(b) }))
	return nil
}

// missingNeighbour returns a service that the ith needs beside it and that a node does not run, or "".
func (p Request) missingNeighbour(i int, n registry.Node) string {
	neighbours := slices.Sorted(maps.Keys(p.Services[i].Beside))
	return lists.First(neighbours, func(other string) bool { return !p.runsOn(other, n) })
}

func (p Request) checkNodes(i int) error {
	s, nodes := p.Services[i], p.NodesOf(i)
	for _, n := range nodes {
		if other := p.missingNeighbour(i, n); other != "" {
			return fmt.Errorf("would run on %s without %s: %s", n.Name, other, s.Beside[other])
		}
		if !Earns(n, p.Selector, p.Entries[i]) {
			return fmt.Errorf("has secrets or values from the environment, and %s matches only by labels that it chose itself; grant them with 'nodectl label %[1]s KEY=VALUE', or those of corebox.yaml with 'nodectl admit %[1]s'", n.Name)
		}
		for _, other := range slices.Sorted(maps.Keys(s.Beside)) {
			theirs := p.Services[p.index(other)].Lock
			together := theirs != nil && s.Lock != nil && s.Lock.Name == theirs.Name
			if theirs != nil && !together && len(p.NodesOf(p.index(other))) > 1 {
				return fmt.Errorf("needs %s, which may be active on another node: %s", other, s.Beside[other])
			}
		}
	}
	p.Entries[i].Balanced = len(nodes) > 1 && s.Published && len(s.Data) == 0
	return nil
}

// checkClaims refuses two services that would publish one port on a node.
func (p Request) checkClaims(i int) error {
	s := p.Services[i]
	for _, other := range p.Services[:i] {
		claim := s.ClaimOn(other.Claims)
		if claim == "" || s.Once || other.Once {
			continue
		}
		for _, n := range p.NodesOf(i) {
			if p.runsOn(other.Name, n) {
				return fmt.Errorf("and service %s would both need the %s on %s; change one, or give them different nodes", other.Name, claim, n.Name)
			}
		}
	}
	return nil
}

// Earns reports whether a node may have the definition of a service that it matches.
func Earns(n registry.Node, selector rollout.Selector, e project.Entry) bool {
	granted := project.Facts(n.Granted, n.Name, n.MachineID, n.Replica)
	byGrant := selector.Matches(granted) && e.Matches(granted)
	return !e.Private || byGrant
}
