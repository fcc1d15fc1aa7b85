package plan

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file orders the groups of a Recovery, and finds those that cannot share one node.

// The ways on for a group that cannot come back on the node.
const (
	wayByServer  = "add a server with 'nodectl install', and run this command again for that server"
	wayByProject = "run 'appctl restore' in the directory of its project, or 'appctl deploy' if it has no data"
)

// A need is what a service wants of another group.
type need struct {
	client, group string
	// isVital says that the other group has data of the client. Any other need only orders the two groups.
	isVital bool
	// isForNetwork says that the other group defines a network of the client.
	isForNetwork bool
}

// membersOn returns the services of the group that a lost node had.
func (r *GroupRecovery) membersOn(node string) (all neighbours.Node) {
	for _, s := range r.services {
		if slices.Contains(r.nodes[s.Name], node) {
			all = append(all, s.Member(r.Name))
		}
	}
	return all
}

// findNeeds goes by the lost nodes, because no network has spanned them.
func (c Recovery) findNeeds(lost LostCluster) {
	for _, n := range lost.Nodes {
		members := neighbours.Node(lists.FlatMap(c.Groups, func(r *GroupRecovery) []project.Member { return r.membersOn(n.Name) }))
		for _, found := range members.Needs() {
			client, server := c.Find(found.Client.Application), c.Find(found.Server.Application)
			isStore := found.Server.Role == project.DatabaseRole || found.Server.Role == project.StoreRole
			client.needs = append(client.needs, need{client: found.Client.Service, group: server.Name, isVital: isStore || server.declaresData() && !found.IsPresumed})
		}
		c.findHosts(members)
	}
}

// findHosts lets the group that defines a network come before its guests, which would create it with the defaults.
func (c Recovery) findHosts(members neighbours.Node) {
	hosts := map[string]string{}
	for _, m := range members {
		for _, e := range m.Endpoints {
			if !e.IsGuest {
				hosts[e.Network] = m.Application
			}
		}
	}
	for _, m := range members {
		for _, e := range m.Endpoints {
			if host := hosts[e.Network]; e.IsGuest && host != "" && host != m.Application {
				guest := c.Find(m.Application)
				guest.needs = append(guest.needs, need{client: m.Service, group: host, isForNetwork: true})
			}
		}
	}
}

// order always takes the first group that waits for no other. In a circle it takes one that waits for no data, and if there is
// none, it holds the clients of one group. Either way it prefers a group whose networks are there.
func (c *Recovery) order() {
	rest := slices.Clone(c.Groups)
	var ordered []*GroupRecovery
	isOpen := func(n need) bool {
		return slices.ContainsFunc(rest, func(r *GroupRecovery) bool { return r.Name == n.group })
	}
	isOpenAndVital := func(n need) bool { return n.isVital && isOpen(n) }
	// cost is lowest for the group to take next.
	cost := func(r *GroupRecovery) (points int) {
		lacksData := slices.ContainsFunc(r.needs, isOpenAndVital)
		if lacksData && !c.reaches(r, r.Name) { // it only has to wait for a circle
			points += 8
		}
		if lacksData {
			points += 4
		}
		if slices.ContainsFunc(r.needs, func(n need) bool { return n.isForNetwork && isOpen(n) }) {
			points += 2
		}
		if slices.ContainsFunc(r.needs, isOpen) {
			points++
		}
		return points
	}
	for len(rest) > 0 {
		next := slices.MinFunc(rest, func(a, b *GroupRecovery) int { return cost(a) - cost(b) })
		for _, n := range next.needs {
			if n.isVital {
				next.Awaits = append(next.Awaits, without([]string{n.group}, next.Awaits)...)
			}
			if isOpenAndVital(n) {
				next.hold(n.client)
			}
		}
		ordered, rest = append(ordered, next), slices.DeleteFunc(rest, func(r *GroupRecovery) bool { return r == next })
	}
	c.Groups = ordered
}

// reaches reports whether a group needs the data of a group, also through others.
func (c Recovery) reaches(r *GroupRecovery, name string) bool {
	var reached []string
	add := func(from *GroupRecovery) {
		for _, n := range from.needs {
			if n.isVital && !slices.Contains(reached, n.group) {
				reached = append(reached, n.group)
			}
		}
	}
	add(r)
	for i := 0; i < len(reached); i++ {
		add(c.Find(reached[i]))
	}
	return slices.Contains(reached, name)
}

// hold also holds the services that depend on the client. A migration among them does not run.
func (r *GroupRecovery) hold(client string) {
	for _, e := range r.manifest.Services {
		if (e.Name == client || overlaps(e.After, r.Held)) && !slices.Contains(r.Held, e.Name) {
			r.Held = append(r.Held, e.Name)
		}
	}
}

// findConflicts lets the earlier of two groups come back. The groups that are on the node already come first.
func (c Recovery) findConflicts(lost LostCluster, to Successor) {
	present := slices.DeleteFunc(slices.Clone(c.Groups), func(r *GroupRecovery) bool { return !to.Back[r.Name] })
	for _, r := range c.Groups {
		r.checkArchitecture(lost, to)
		if conflict := r.conflictWith(r); conflict != "" {
			r.refusef("on one node, %s; add a server with 'nodectl install', and %s", conflict, wayByProject)
		}
		for _, other := range present {
			conflict := r.conflictWith(other)
			if conflict == "" {
				conflict = r.clashWith(other, lost)
			}
			if conflict != "" {
				r.refusef("on one node, %s; %s", conflict, wayByServer)
			}
		}
		if r.Obstacle == "" && !r.IsBack {
			present = append(present, r)
		}
	}
}

func (r *GroupRecovery) checkArchitecture(lost LostCluster, to Successor) {
	for _, s := range r.services {
		isTied := slices.ContainsFunc(s.Images, func(i project.Image) bool {
			return (len(i.Blobs) > 0 || i.Platform != "") && !strings.Contains(i.Platform+"/", "/"+to.Architecture+"/")
		})
		for _, n := range lost.Nodes {
			differs := n.Architecture != "" && to.Architecture != "" && n.Architecture != to.Architecture
			if isTied && differs && slices.Contains(r.nodes[s.Name], n.Name) {
				r.refusef("the image of service %s is for %s, and %s has %s; %s", s.Name, n.Architecture, to.Name, to.Architecture, wayByProject)
			}
		}
	}
}

// conflictWith compares the services that have not shared a node before. The other group may be the group itself.
func (r *GroupRecovery) conflictWith(other *GroupRecovery) string {
	for _, ours := range r.services {
		for _, theirs := range other.services {
			if other == r && ours.Name == theirs.Name || overlaps(r.nodes[ours.Name], other.nodes[theirs.Name]) {
				continue
			}
			both := "its service " + ours.Name + " and service " + theirs.Name + " of " + other.Name
			if claim := commonClaim(ours, theirs, other == r); claim != "" {
				return both + " would both need the " + claim
			}
			if data := commonData(ours, theirs, other == r); data != "" {
				return both + " have had different data in " + data + ", and cannot both have it"
			}
		}
	}
	return ""
}

// commonClaim leaves out the private ports of different groups, which get other numbers.
func commonClaim(ours, theirs project.Service, isSameGroup bool) string {
	if ours.Once || theirs.Once || !isSameGroup && (ours.IsStopped() || theirs.IsStopped()) {
		return ""
	}
	ours.Claims = slices.DeleteFunc(slices.Clone(ours.Claims), func(claim string) bool {
		return !isSameGroup && project.Service{Claims: []string{claim}}.HasPrivatePorts()
	})
	return ours.ClaimOn(theirs.Claims)
}

// commonData leaves out a network file system, which both have shared before.
func commonData(ours, theirs project.Service, isSameGroup bool) string {
	ours.Data, theirs.Data = ours.WrittenData(), theirs.WrittenData()
	data := ours.SharedAcrossGroups(theirs, true)
	if isSameGroup {
		data = ours.SharedWith(theirs)
	}
	if len(ours.Data) == 0 || data == ours.SharedAcrossGroups(theirs, false) {
		return ""
	}
	return data
}

// clashWith finds what only different groups can do to each other: configs that conflict, and names that mislead a client.
func (r *GroupRecovery) clashWith(other *GroupRecovery, lost LostCluster) string {
	if r == other || r.IsIdle || other.IsIdle || r.IsApplication() != other.IsApplication() {
		return ""
	}
	if !r.IsApplication() {
		if clash := lost.Clash(r.SavedGroup, other.SavedGroup); clash != "" {
			return "it would conflict with group " + other.Name + " (" + clash + ")"
		}
		return ""
	}
	var ours, theirs neighbours.Node
	for _, n := range lost.Nodes {
		here, there := r.membersOn(n.Name), other.membersOn(n.Name)
		if len(here) > 0 && len(there) > 0 { // they have been neighbours before
			return ""
		}
		ours, theirs = append(ours, here...), append(theirs, there...)
	}
	for _, conflict := range neighbours.NewConflicts(theirs, slices.Concat(theirs, ours), r.Name) {
		if conflict.LosesData() {
			return "the name " + conflict.Name + " would lead a client of it or of " + other.Name + " to the wrong server"
		}
	}
	for _, a := range ours {
		for _, b := range theirs {
			isCopy := r.CopyOf == other.Name || other.CopyOf == r.Name
			if network := neighbours.SharedNetwork(a, b); isCopy && network != "" {
				return "it and " + other.Name + " are an application and its copy, and would meet on the network " + network
			}
		}
	}
	return ""
}

// holdUpClients keeps away the groups whose data is in a group that stays away.
func (c Recovery) holdUpClients() {
	away := slices.DeleteFunc(slices.Clone(c.Groups), func(r *GroupRecovery) bool { return r.Obstacle == "" })
	for _, r := range c.Groups {
		for _, server := range away {
			if c.reaches(r, server.Name) {
				r.refusef("%s", WaitsFor(server.Name))
			}
		}
	}
}

// WaitsFor is the obstacle of a group that needs another.
func WaitsFor(group string) string {
	return "it needs " + group + ", and comes back when you run this command again and " + group + " can"
}
