package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds what it means for an application that it uses the servers of other applications.

// isLikely leaves out the needs for which nothing speaks but a network, unless the server is a database.
func isLikely(need neighbours.Need) bool {
	return !need.IsPresumed || need.Server.Role == project.DatabaseRole
}

// needs returns who needs whom on all nodes, if the application is in a state.
func (f Facts) needs(state State) (all []neighbours.Need) {
	for _, node := range slices.Sorted(maps.Keys(f.Neighbours)) {
		all = append(all, f.membersOn(node, state).Needs()...)
	}
	return slices.DeleteFunc(all, func(need neighbours.Need) bool { return !isLikely(need) })
}

// ownNeeds returns the needs of the application's services.
func (f Facts) ownNeeds(state State) []neighbours.Need {
	return slices.DeleteFunc(f.needs(state), func(need neighbours.Need) bool { return need.Client.Application != state.Name })
}

func hasServer(needs []neighbours.Need, server project.Member) bool {
	return slices.ContainsFunc(needs, func(need neighbours.Need) bool { return need.Server.String() == server.String() })
}

func keepsData(server project.Member) bool {
	return server.HasData || server.Role == project.DatabaseRole
}

// restores reports whether some service gets data from a backup, or what a restore has displaced.
func (f Facts) restores() bool {
	return f.Old == nil && slices.ContainsFunc(f.Arrivals, func(a Arrival) bool { return a.Origin != "" })
}

// ServerNotes returns the lines that name the servers of other applications which the application begins to use, and
// the servers whose data a backup or a restore leaves out.
func (f Facts) ServerNotes() (lines []string) {
	before, after := f.ownNeeds(f.Now), f.ownNeeds(f.Wanted)
	for _, need := range after {
		isCertain := slices.ContainsFunc(after, func(other neighbours.Need) bool {
			return !other.IsPresumed && other.Server.String() == need.Server.String()
		})
		subject := fmt.Sprintf("%s: may use %s on the network %s", f.Wanted.Name, need.Server, need.Network)
		if isCertain {
			subject = fmt.Sprintf("%s: uses %s on the network %s", f.Wanted.Name, need.Server, need.Network)
		}
		saved := "no backup of " + f.Wanted.Name + " has the data there"
		if need.Server.Application != "" && !need.Server.IsByHand {
			saved = "the data there belongs to the backups of " + need.Server.Application
		}
		switch {
		case f.restores() && keepsData(need.Server):
			lines = append(lines, subject+"; "+saved+", and stays as it is")
		case len(f.Saves) > 0 && keepsData(need.Server):
			lines = append(lines, subject+"; "+saved+", and is not saved now")
		case !hasServer(before, need.Server):
			lines = append(lines, subject+" from now on")
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// fellows returns the needs that other applications have for the server of a need, if that server keeps data.
func fellows(all []neighbours.Need, ours neighbours.Need) []neighbours.Need {
	return slices.DeleteFunc(slices.Clone(all), func(theirs neighbours.Need) bool {
		isOther := theirs.Client.Application != ours.Client.Application && theirs.Client.Application != ""
		return !isOther || theirs.Server.String() != ours.Server.String() || !keepsData(ours.Server)
	})
}

// FellowClients names the applications whose definitions the plan needs in Fellows.
func (f Facts) FellowClients() (names []string) {
	all := f.needs(f.Wanted)
	for _, ours := range f.ownNeeds(f.Wanted) {
		for _, theirs := range fellows(all, ours) {
			names = append(names, without([]string{theirs.Client.Application}, names)...)
		}
	}
	return names
}

// twins returns a risk for each application that uses a server in the same way as the application does in a state.
func (f Facts) twins(state State) (risks []Risk) {
	all := f.needs(state)
	for _, ours := range f.ownNeeds(state) {
		client, _ := state.Find(ours.Client.Service)
		for _, theirs := range fellows(all, ours) {
			r := Risk{Kind: DataOfTwin, Object: theirs.Client.Application, Detail: ours.Server.String()}
			if f.isTwin(client.Service, ours.Name, theirs) && !slices.Contains(risks, r) {
				risks = append(risks, r)
			}
		}
	}
	return risks
}

// isTwin goes by the services' names alone if the caller cannot read the other definition.
func (f Facts) isTwin(client project.Service, host string, theirs neighbours.Need) bool {
	definitions := f.Fellows[theirs.Client.Application]
	at := slices.IndexFunc(definitions, func(s project.Service) bool { return s.Name == theirs.Client.Service })
	if at < 0 {
		return client.Name == theirs.Client.Service
	}
	other := definitions[at]
	own, others := connection(client, host), connection(other, theirs.Name)
	isPassword := func(name, _ string) bool { return strings.Contains(strings.ToUpper(name), "PASS") } // which chooses no data
	maps.DeleteFunc(own, isPassword)
	maps.DeleteFunc(others, isPassword)
	isSameProgram := client.Name == other.Name || client.Repository() == other.Repository()
	return isSameProgram && maps.Equal(own, others)
}

// connection returns the variables that name a host, and their families: DB_HOST brings DB_NAME, and PGHOST brings PGUSER.
func connection(s project.Service, host string) map[string]string {
	variables, found := s.Environment(), map[string]string{}
	maps.Copy(variables, s.Variables)
	for name, value := range variables {
		if !slices.Contains(project.HostsIn(name+"="+value), host) {
			continue
		}
		found[name] = value
		family, isHost := strings.CutSuffix(name, "HOST")
		if !isHost {
			family = name[:strings.LastIndex(name, "_")+1]
		}
		for other := range variables {
			if family != "" && strings.HasPrefix(other, family) {
				found[other] = variables[other]
			}
		}
	}
	return found
}

func risksOfServers(f Facts, i Intent) []Risk {
	known := f.twins(f.Now)
	all := slices.DeleteFunc(f.twins(f.Wanted), func(r Risk) bool { return slices.Contains(known, r) })
	if i.Verb != Restore { // whose definitions come from a snapshot, and not from the operator
		return all
	}
	for _, need := range f.ownNeeds(f.Now) {
		now, _ := f.Now.Find(need.Client.Service)
		wanted, stays := f.Wanted.Find(need.Client.Service)
		if !stays {
			continue
		}
		present, earlier := connection(now.Service, need.Name), connection(wanted.Service, need.Name)
		changed := slices.DeleteFunc(slices.Sorted(maps.Keys(present)), func(name string) bool { return present[name] == earlier[name] })
		if len(changed) > 0 {
			all = append(all, Risk{Kind: LoginOutdated, Service: now.Name, Object: strings.Join(changed, ", "), Detail: need.Server.String()})
		}
	}
	return all
}
