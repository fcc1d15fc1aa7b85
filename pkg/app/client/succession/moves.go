package succession

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the moves. No network spans nodes, so applications that need each other form a set that moves in one
// step, or not at all. The clients in a set are stopped meanwhile.

// moveApplications takes the labels that New is going to have.
func (p *Plan) moveApplications(f Facts, labels registry.Labels) {
	needs := f.needs()
	p.Refusal = f.checkSpreading(needs, labels)
	for _, set := range f.sets(needs) {
		var moves []Move
		var stays []string
		for _, name := range set {
			g := f.Group(name)
			m, isNeeded, left := f.moveOf(g, labels)
			m.IsDone, m.Pauses = !isNeeded, f.pausesOf(g, needs, isNeeded)
			stays = append(stays, left...)
			begun, isBegun := f.begunMove(name)
			if m.IsDone {
				m.Services = begun.Services // for the way back
			}
			if isNeeded || isBegun {
				moves = append(moves, m)
			}
		}
		p.Stays = append(p.Stays, stays...)
		if len(stays) > 0 && len(set) > 1 {
			p.stayf("%s need each other, and move only together", english.WordSeries(set, "and"))
			continue
		}
		if ties := slices.Concat(f.tiesOf(set, needs), f.conflictsOf(moves)); len(ties) > 0 {
			p.Stays = append(p.Stays, ties...)
			continue
		}
		if slices.ContainsFunc(moves, func(m Move) bool { return !m.IsDone || len(m.Pauses) > 0 }) {
			p.add(Step{Action: MoveApplications, Moves: moves})
		}
	}
}

// moveOf returns the move of an application, whether it needs one, and what no move takes off Old.
// A service without data that New matches too needs none: the labels start it there.
func (f Facts) moveOf(g Group, labels registry.Labels) (m Move, isNeeded bool, stays []string) {
	m.Application = g.Name
	m.GivenUp, stays = f.dataInContainers(g)
	if len(stays) > 0 {
		return m, false, stays
	}
	if g.OnlyNode == f.Old.Name {
		return m, true, nil
	}
	var pinned []string
	for _, s := range g.On(f.Old.Name) {
		unpinned := s
		unpinned.DataNode = project.DataNode{} // which follows the data
		switch {
		case s.IsPerNode && s.HasData:
			stays = append(stays, fmt.Sprintf("service %s of %s has data of its own on each node, which cannot be moved", s.Name, g.Name))
		case !g.Selector.Matches(labels):
			const format = "%s has the selector %q, which %s does not match; change it, and deploy"
			return m, false, []string{fmt.Sprintf(format, g.Name, g.Selector, f.New.Name)}
		case s.HasData:
			m.Services = append(m.Services, s.Name)
		case g.matches(unpinned, labels) && (s.DataNode == project.DataNode{} || s.Once):
		case len(s.Nodes) == 1:
			pinned = append(pinned, s.Name)
		default:
			stays = append(stays, f.describePin(g, s.Name))
		}
	}
	if len(m.Services) > 0 { // a move takes other services only along with some data
		m.Services = append(m.Services, pinned...)
		return m, true, stays
	}
	for _, name := range pinned {
		stays = append(stays, f.describePin(g, name))
	}
	return m, false, stays
}

// dataInContainers divides the data that a group has in no mount on Old. No move copies it, so it keeps its application there.
func (f Facts) dataInContainers(g Group) (givenUp, stays []string) {
	for _, d := range f.Old.Stored {
		if d.Group != g.Name || d.Kind != project.InContainer {
			continue
		}
		service := d.Services[0]
		if f.isGivenUp(d) {
			givenUp = append(givenUp, service)
			continue
		}
		const format = "%s has %s (%s), in no mount; to keep that, first mount an empty volume there, which 'appctl deploy' fills with those files; or give it up with --empty-volumes %[1]s/%[4]s"
		stays = append(stays, fmt.Sprintf(format, g.Name, d.Name, size.Human(d.Bytes), service))
	}
	return slices.Compact(slices.Sorted(slices.Values(givenUp))), stays
}

// isGivenUp takes data in a container.
func (f Facts) isGivenUp(d project.Stored) bool {
	return slices.Contains(f.GivenUp, d.Group) || slices.Contains(f.GivenUp, d.Group+"/"+d.Services[0])
}

func (f Facts) describePin(g Group, service string) string {
	return fmt.Sprintf("service %s of %s has constraints that %s does not match; change them, and deploy", service, g.Name, f.New.Name)
}

// membersOn counts stopped services as present, because they must find their servers when they start.
func (f Facts) membersOn(n Node) neighbours.Node {
	all := slices.Clone(n.ByHand)
	for _, g := range f.Groups {
		for _, s := range g.On(n.Name) {
			s.Member.IsAbsent = false
			if g.Name != project.ProxyGroup {
				all = append(all, s.Member)
			}
		}
	}
	return all
}

// needs leaves out those for which nothing speaks but a shared network, unless the server is a database.
func (f Facts) needs() []neighbours.Need {
	return slices.DeleteFunc(f.membersOn(f.Old).Needs(), func(n neighbours.Need) bool {
		return n.IsPresumed && n.Server.Role != project.DatabaseRole
	})
}

// sets divides the applications on Old, and those that an earlier command has begun to move with them. In a set, servers come first.
func (f Facts) sets(needs []neighbours.Need) (all [][]string) {
	for _, moves := range f.Journal.Moves {
		set := lists.Map(moves, func(m Move) string { return m.Application })
		all = append(all, set)
	}
	setOf := func(name string) int {
		return slices.IndexFunc(all, func(set []string) bool { return slices.Contains(set, name) })
	}
	for _, g := range f.Groups {
		if g.Name != project.ProxyGroup && len(g.On(f.Old.Name)) > 0 && setOf(g.Name) < 0 {
			all = append(all, []string{g.Name})
		}
	}
	for _, need := range needs {
		client, server := setOf(need.Client.Application), setOf(need.Server.Application)
		if client >= 0 && server >= 0 && client != server {
			all[server] = append(all[server], all[client]...)
			all = slices.Delete(all, client, client+1)
		}
	}
	for i, set := range all {
		all[i] = serversFirst(set, needs)
	}
	return all
}

// serversFirst keeps the order where no need says otherwise, and cuts a cycle anywhere.
func serversFirst(set []string, needs []neighbours.Need) (ordered []string) {
	isSeen := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		if isSeen[name] || !slices.Contains(set, name) {
			return
		}
		isSeen[name] = true
		for _, need := range needs {
			if need.Client.Application == name {
				visit(need.Server.Application)
			}
		}
		ordered = append(ordered, name)
	}
	for _, name := range set {
		visit(name)
	}
	return ordered
}

// pausesOf returns the services that run and have to wait for another application, or that an earlier command has stopped.
func (f Facts) pausesOf(g Group, needs []neighbours.Need, moves bool) (names []string) {
	isClient := moves && slices.ContainsFunc(needs, func(n neighbours.Need) bool { return n.Client.Application == g.Name })
	begun, _ := f.begunMove(g.Name)
	for _, s := range g.Services {
		wasPaused := slices.Contains(begun.Pauses, s.Name)
		isRunning := !s.IsStopped && slices.Contains(s.Nodes, f.Old.Name)
		if isClient && isRunning || wasPaused && (s.IsStopped || moves) {
			names = append(names, s.Name)
		}
	}
	return names
}

// begunMove returns what the journal has for an application.
func (f Facts) begunMove(application string) (_ Move, isBegun bool) {
	return lists.Find(slices.Concat(f.Journal.Moves...), func(m Move) bool { return m.Application == application })
}

// tiesOf describes the needs between a set and containers that cannot move.
func (f Facts) tiesOf(set []string, needs []neighbours.Need) (ties []string) {
	for _, n := range needs {
		isInSet := slices.Contains(set, n.Client.Application) || slices.Contains(set, n.Server.Application)
		if isInSet && (n.Client.IsByHand || n.Server.IsByHand) {
			const format = "%s cannot move, because %s uses %s, and one of them was started by hand; deploy that with appctl"
			ties = append(ties, fmt.Sprintf(format, english.WordSeries(set, "and"), n.Client, n.Server))
		}
	}
	return slices.Compact(ties)
}

// conflictsOf describes the names that would lead a client to the wrong store on New, once some applications are there.
func (f Facts) conflictsOf(moves []Move) (texts []string) {
	present := f.membersOn(f.New)
	after, known := slices.Clone(present), slices.Concat(present.Conflicts(), f.membersOn(f.Old).Conflicts())
	var names []string
	for _, m := range moves {
		for _, s := range f.Group(m.Application).On(f.Old.Name) {
			s.Member.IsAbsent = false
			if !slices.Contains(s.Nodes, f.New.Name) {
				after = append(after, s.Member)
			}
		}
		names = append(names, m.Application)
	}
	for _, c := range after.Conflicts() {
		isKnown := slices.ContainsFunc(known, func(old neighbours.Conflict) bool { return old.Text() == c.Text() })
		if c.LosesData() && !isKnown {
			texts = append(texts, fmt.Sprintf("%s cannot move, because on %s %s", english.WordSeries(names, "and"), f.New.Name, c.Text()))
		}
	}
	return texts
}

// checkSpreading refuses labels that would start a client on New before its server is there.
func (f Facts) checkSpreading(needs []neighbours.Need, labels registry.Labels) (refusal error) {
	follows := func(m project.Member) (isNew, runs bool) {
		g := f.Group(m.Application)
		at := slices.IndexFunc(g.Services, func(s Service) bool { return s.Name == m.Service })
		if at < 0 || g.Services[at].IsStopped {
			return false, false
		}
		return !slices.Contains(g.Services[at].Nodes, f.New.Name), g.matches(g.Services[at], labels)
	}
	for _, n := range needs {
		isNew, clientRuns := follows(n.Client)
		_, serverRuns := follows(n.Server)
		if isNew && clientRuns && !serverRuns {
			const format = "the labels of %s would start %s on %s without %s; tie it to %[1]s with a constraint, or stop it until the replacement is done"
			refusal = cmp.Or(refusal, fmt.Errorf(format, f.Old.Name, n.Client, f.New.Name, n.Server))
		}
	}
	return refusal
}
