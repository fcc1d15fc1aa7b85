package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds what a change does to the other applications on its networks, and what they do to it.

// MemberQuery returns the request for Neighbours, and the nodes to ask.
func (f Facts) MemberQuery() (query project.MemberQuery, nodes []string) {
	for _, state := range []State{f.Now, f.Wanted} {
		for _, s := range state.Services {
			nodes = append(nodes, without(s.Nodes, nodes)...)
			for _, e := range s.Endpoints(state.Name) {
				query.Networks = append(query.Networks, without([]string{e.Network}, query.Networks)...)
				query.Names = append(query.Names, without(e.Names, query.Names)...)
			}
		}
	}
	return query, nodes
}

// membersOn returns who is on a node's networks if the application is in a state.
func (f Facts) membersOn(node string, state State) neighbours.Node {
	all := slices.Clone(f.Neighbours[node])
	for _, s := range state.Services {
		m := s.Member(state.Name)
		m.IsAbsent = m.IsAbsent || !slices.Contains(s.Nodes, node)
		all = append(all, m)
	}
	return all
}

func risksOfNetworks(f Facts) (all []Risk) {
	for _, node := range slices.Sorted(maps.Keys(f.Neighbours)) {
		before, after := f.membersOn(node, f.Now), f.membersOn(node, f.Wanted)
		for _, c := range neighbours.NewConflicts(before, after, f.Wanted.Name) {
			kind := NameAmbiguous
			if c.LosesData() {
				kind = WritesMisled
			}
			all = append(all, Risk{Kind: kind, Object: c.Name, Detail: c.Text()})
		}
		all = append(all, risksOfOthers(f, before.Needs(), after)...)
	}
	for _, name := range f.Copies {
		for _, meeting := range f.newMeetings(name) {
			all = append(all, Risk{Kind: CopyMet, Object: name, Detail: meeting})
		}
	}
	return all
}

// risksOfOthers has one risk for each service that other applications lose, or whose data changes under them.
func risksOfOthers(f Facts, needs []neighbours.Need, after neighbours.Node) (all []Risk) {
	affected := map[Risk][]neighbours.Need{}
	for _, need := range needs {
		if need.Server.Application != f.Now.Name {
			continue
		}
		r := Risk{Service: need.Server.Service}
		arrival, _ := f.arrival(r.Service)
		switch {
		case !after.Meets(need, f.Wanted.Name):
			r.Kind = ServiceTaken
		case arrival.Origin != "":
			r.Kind = OthersDataReplaced
		default:
			continue
		}
		affected[r] = append(affected[r], need)
	}
	for r, some := range affected {
		r.Detail = describeClients(some)
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b Risk) int { return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Kind, b.Kind)) })
	return all
}

// describeClients names each application once.
func describeClients(needs []neighbours.Need) string {
	described := map[string]string{}
	for _, need := range needs {
		owner := cmp.Or(need.Client.Application, need.Client.String())
		switch {
		case !need.IsPresumed:
			described[owner] = fmt.Sprintf("%s, which uses it as %s on the network %s", owner, need.Name, need.Network)
		case described[owner] == "":
			described[owner] = fmt.Sprintf("%s, which may use it on the network %s", owner, need.Network)
		}
	}
	return strings.Join(slices.Sorted(maps.Values(described)), ", and ")
}

// sharedNetwork names a network that two services of different applications would meet on, or returns "".
func sharedNetwork(ours, theirs Service) string {
	if !overlaps(ours.Nodes, theirs.Nodes) {
		return ""
	}
	return neighbours.SharedNetwork(project.Member{Endpoints: ours.Endpoints("")}, project.Member{Endpoints: theirs.Endpoints("")})
}

// adviseOnNetworks is the way on for a copy that would meet its origin.
const adviseOnNetworks = "give that network another name, as in 'networks: {KEY: {name: NAME-staging}}'; a missing network is created, and takes the place of a network_mode"

// refusalOfCopy keeps a copy from joining a network of its origin later, on which it would answer to the origin's names,
// and reach its servers. It has no override, like CheckApart.
func refusalOfCopy(f Facts) error {
	if f.CopyOf == "" {
		return nil
	}
	causes := f.newMeetings(f.CopyOf)
	if len(causes) == 0 {
		return nil
	}
	const format = "nothing was changed, because %s is a copy of %s, and must share no network with it; %s"
	return Listing(fmt.Sprintf(format, f.Wanted.Name, f.CopyOf, adviseOnNetworks), causes)
}

// newMeetings describes where the change puts a service on a network of another application.
func (f Facts) newMeetings(other string) []string {
	return without(f.meetings(f.Wanted, other), f.meetings(f.Now, other))
}

func (f Facts) meetings(state State, other string) (all []string) {
	for _, s := range state.Services {
		ours := project.Member{Endpoints: s.Endpoints(state.Name)}
		for _, node := range s.Nodes {
			for _, theirs := range f.Neighbours[node] {
				if network := neighbours.SharedNetwork(ours, theirs); network != "" && theirs.Application == other {
					all = append(all, fmt.Sprintf("service %s is on the network %s of %s", s.Name, network, node))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
