package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// A placer completes the entries of a manifest for the nodes of a cluster. It does no I/O.
type placer struct {
	selector rollout.Selector
	entries  []project.Entry
	services []project.Service // in the order of entries
	before   []project.Entry   // of the last revision
	running  []project.Service // of the revisions that nodes may have
	homes    map[string]project.Home
	hash     func([]byte) string // for the keys of homes
	mayMove  []string

	nodes  []registry.Node // sorted, with their facts
	online map[string]abilities
}

func homeOf(n registry.Node) project.Home { return project.Home{Node: n.Name, Machine: n.MachineID} }

func namesOf(nodes []registry.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}

func (p placer) index(service string) int {
	return slices.IndexFunc(p.entries, func(e project.Entry) bool { return e.Name == service })
}

func (p placer) nodesOf(i int) []registry.Node {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n registry.Node) bool {
		return !p.selector.Matches(n.Labels) || !p.entries[i].Matches(n.Labels)
	})
}

func (p placer) runsOn(service string, n registry.Node) bool {
	i := p.index(service)
	return i >= 0 && p.entries[i].Matches(n.Labels)
}

func (p placer) place() error {
	for _, name := range p.mayMove {
		if p.index(name) < 0 {
			return fmt.Errorf("--empty-volumes: the project has no service %q", name)
		}
	}
	if !slices.ContainsFunc(p.nodes, func(n registry.Node) bool { return p.selector.Matches(n.Labels) }) {
		return fmt.Errorf("the selector %q matches no node; 'nodectl nodes' shows the labels", p.selector)
	}
	for i := range p.entries {
		p.entries[i].Home = project.Home{}
	}
	for _, step := range []func(int) error{p.checkMatch, p.checkLock, p.placeData, p.placeOnce, p.checkNodes, p.checkClaims} {
		for i := range p.entries {
			if err := step(i); err != nil {
				return fmt.Errorf("service %s %w", p.entries[i].Name, err)
			}
		}
	}
	return nil
}

func (p placer) checkMatch(i int) error {
	if len(p.nodesOf(i)) == 0 {
		return fmt.Errorf("would run nowhere: no node of the group matches its constraints (%s); 'nodectl nodes' shows the labels", p.entries[i].Constraints)
	}
	return nil
}

// checkLock refuses to give a service or an address another lock. The first node of the rollout
// would get that one while the holder of the old one is still active.
func (p placer) checkLock(i int) error {
	s := p.services[i]
	for _, old := range p.running {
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
func (p placer) placeData(i int) error {
	s, nodes := p.services[i], p.nodesOf(i)
	if len(s.Data) == 0 || s.PerNode {
		return nil
	}
	if s.Lock != nil {
		return fmt.Errorf("keeps data in %s, which ties it to one node, so it would have no standbys; add 'volumes: per-node' to its x-corebox if a standby may start with data of its own, or else remove 'standby'",
			project.Redact(s.Data[0], s.Hidden))
	}
	// Of the nodes that match, one that has the data wins, so that a new node changes nothing.
	for _, data := range s.Data {
		home, known := p.homes[p.hash([]byte(data))]
		at := slices.IndexFunc(nodes, func(n registry.Node) bool { return homeOf(n) == home })
		switch {
		case !known:
		case at >= 0:
			nodes = nodes[at : at+1]
		case !slices.Contains(p.mayMove, s.Name):
			return fmt.Errorf("has its data on %s, and would start on %s without it; give %[1]s its labels back or, to start with the volumes that the other node has or with empty ones, run 'nodectl group set' with --empty-volumes %[3]s",
				describeHome(home, nodes), strings.Join(namesOf(nodes), ", "), s.Name)
		}
	}
	if len(nodes) > 1 {
		return fmt.Errorf("keeps data in %s, and would run on %s; choose one node with --selector or deploy.placement.constraints, mount it read-only (:ro) if it is a directory of files, or add 'x-corebox: {volumes: per-node}' to give each node data of its own",
			project.Redact(s.Data[0], s.Hidden), strings.Join(namesOf(nodes), ", "))
	}
	p.entries[i].Home = homeOf(nodes[0])
	for _, data := range s.Data {
		p.homes[p.hash([]byte(data))] = p.entries[i].Home
	}
	return nil
}

func describeHome(home project.Home, nodes []registry.Node) string {
	if slices.Contains(namesOf(nodes), home.Node) {
		return "an earlier " + home.Node
	}
	return home.Node
}

// placeOnce chooses the node of a service that runs once for the revision.
func (p placer) placeOnce(i int) error {
	e, s := &p.entries[i], p.services[i]
	if !e.Once || s.PerNode || len(s.Data) > 0 {
		return nil
	}
	rank := func(n registry.Node) (points int) {
		if p.missingNeighbour(i, n) == "" {
			points += 4
		}
		if _, up := p.online[n.Name]; up {
			points += 2
		}
		// The same node again keeps the digest of an unchanged project.
		if slices.ContainsFunc(p.before, func(old project.Entry) bool { return old.Name == e.Name && old.Home == homeOf(n) }) {
			points++
		}
		return points
	}
	e.Home = homeOf(slices.MaxFunc(p.nodesOf(i), func(a, b registry.Node) int { return rank(a) - rank(b) }))
	return nil
}

// missingNeighbour returns a service that the ith needs beside it and that a node does not run, or "".
func (p placer) missingNeighbour(i int, n registry.Node) string {
	for _, other := range slices.Sorted(maps.Keys(p.services[i].Beside)) {
		if !p.runsOn(other, n) {
			return other
		}
	}
	return ""
}

func (p placer) checkNodes(i int) error {
	s, nodes := p.services[i], p.nodesOf(i)
	for _, n := range nodes {
		if other := p.missingNeighbour(i, n); other != "" {
			return fmt.Errorf("would run on %s without %s: %s", n.Name, other, s.Beside[other])
		}
		if !earns(n, p.selector, p.entries[i]) {
			return fmt.Errorf("has secrets or values from the environment, and %s matches only by labels that it chose itself; grant them with 'nodectl label %[1]s KEY=VALUE'", n.Name)
		}
		for _, other := range slices.Sorted(maps.Keys(s.Beside)) {
			theirs := p.services[p.index(other)].Lock
			together := theirs != nil && s.Lock != nil && s.Lock.Name == theirs.Name
			if theirs != nil && !together && len(p.nodesOf(p.index(other))) > 1 {
				return fmt.Errorf("needs %s, which may be active on another node: %s", other, s.Beside[other])
			}
		}
	}
	p.entries[i].Balanced = len(nodes) > 1 && s.Published && len(s.Data) == 0
	return nil
}

// checkClaims refuses two services that would publish one port on a node.
func (p placer) checkClaims(i int) error {
	s := p.services[i]
	for _, other := range p.services[:i] {
		claim := s.ClaimOn(other.Claims)
		if claim == "" || s.Once || other.Once {
			continue
		}
		for _, n := range p.nodesOf(i) {
			if p.runsOn(other.Name, n) {
				return fmt.Errorf("and service %s would both need the %s on %s; change one, or give them different nodes", other.Name, project.Redact(claim, s.Hidden), n.Name)
			}
		}
	}
	return nil
}
