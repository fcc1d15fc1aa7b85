package neighbours

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Conflict is a name that leads a client to a server which it may not mean.
type Conflict struct {
	Client        project.Member
	Name, Network string
	Servers       []project.Member
	// IsLatent says that the client gets the Servers only while its own server is down.
	IsLatent bool
	// IsPresumed says that nothing suggests that the client uses the name.
	IsPresumed bool

	takesWrites bool // some server does
}

// LosesData reports whether writes go to the wrong server.
func (c Conflict) LosesData() bool {
	return !c.IsLatent && !c.IsPresumed && c.takesWrites
}

// Text returns the conflict as a sentence.
func (c Conflict) Text() string {
	servers := lists.Map(c.Servers, project.Member.String)
	slices.Sort(servers)
	text := fmt.Sprintf("for %s, the name %s leads to %s on the network %s", c.Client, c.Name, english.WordSeries(servers, "and"), c.Network)
	switch {
	case c.IsLatent:
		text += " while its own server is down"
	case c.LosesData():
		text += ", so writes can go to the wrong server"
	}
	return text + "; take a service off that network, or give the servers different names"
}

// Conflicts returns at most one conflict for each name and each client's application. Two servers with one name are no
// conflict as long as no client uses that name.
func (n Node) Conflicts() (all []Conflict) {
	for _, client := range n {
		for _, name := range n.namesUsedBy(client) {
			if c, isFound := n.conflict(client, name); isFound {
				all = add(all, c)
			}
		}
	}
	return all
}

func add(all []Conflict, c Conflict) []Conflict {
	at := slices.IndexFunc(all, func(other Conflict) bool { return other.isAbout(c) })
	if at < 0 {
		return append(all, c)
	}
	if c.isWorseThan(all[at]) {
		all[at] = c
	}
	return all
}

func (c Conflict) isAbout(other Conflict) bool {
	return c.Name == other.Name && (isSibling(c.Client, other.Client) || isSame(c.Client, other.Client))
}

func (c Conflict) isWorseThan(other Conflict) bool {
	return other.IsLatent && !c.IsLatent || c.LosesData() && !other.LosesData()
}

// namesUsedBy adds the client's dependencies and the stores of its application to the names in its settings, because images
// have defaults such as "db", and many keep their settings in a volume. It adds no server that the settings call otherwise.
func (n Node) namesUsedBy(client project.Member) []string {
	if client.IsAbsent {
		return nil
	}
	names := slices.Concat(client.Uses, client.Awaits)
	for _, m := range n.peersOf(client) {
		name := strings.ToLower(m.Service)
		isLikelyServer := isStore(m) && !isStore(client) || isDatabase(m) && !isDatabase(client)
		switch {
		case !isSibling(m, client), slices.Contains(client.Uses, name):
		case namesServer(client, m):
			names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		case isLikelyServer:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { // such as the address that it listens on
		return slices.ContainsFunc(client.Endpoints, func(e project.Endpoint) bool { return slices.Contains(e.Names, name) })
	})
}

// namesServer reports whether a client's settings have any name of a server, such as its container's.
func namesServer(client, server project.Member) bool {
	for _, used := range client.Uses {
		for _, e := range server.Endpoints {
			name := strings.TrimSuffix(cmp.Or(client.Links[used], used), "."+strings.ToLower(e.Network))
			if slices.Contains(e.Names, name) {
				return true
			}
		}
	}
	return false
}

func (n Node) conflict(client project.Member, name string) (Conflict, bool) {
	answers := n.answers(client, name)
	if len(answers) == 0 {
		return Conflict{}, false
	}
	expectsOwn := n.expectsOwn(client, name)
	for i, a := range answers {
		c := Conflict{Client: client, Name: name, Network: a.network, Servers: a.servers, IsLatent: i > 0}
		c.takesWrites = slices.ContainsFunc(c.Servers, n.takesWrites)
		hasStranger := slices.ContainsFunc(a.servers, func(m project.Member) bool { return !isSibling(m, client) })
		isMixed := slices.ContainsFunc(a.servers, func(m project.Member) bool { return m.Application != a.servers[0].Application })
		switch {
		case !c.IsLatent && (isMixed || expectsOwn && hasStranger):
			return c, true
		case c.IsLatent && expectsOwn && hasStranger && slices.ContainsFunc(a.servers, isStore):
			return c, true
		}
	}
	return Conflict{}, false
}

// NewConflicts returns the conflicts that a change of one application brings or makes worse. They include the clients of
// other applications whose name has led to one server, and now leads to another.
func NewConflicts(before, after Node, changed string) (all []Conflict) {
	existing := before.Conflicts()
	for _, c := range after.Conflicts() {
		isKnown := slices.ContainsFunc(existing, func(old Conflict) bool {
			return old.isAbout(c) && !c.isWorseThan(old) && !hasOtherOwner(c.Servers, old.Servers)
		})
		if !isKnown {
			all = append(all, c)
		}
	}
	for _, need := range before.Needs() {
		mayMatter := !need.IsPresumed || isStore(need.Server)
		if need.Client.Application == changed || !mayMatter {
			continue
		}
		was, now := before.answers(need.Client, need.Name), after.answers(need.Client, need.Name)
		if len(now) == 0 || !hasOtherOwner(now[0].servers, was[0].servers) {
			continue
		}
		isRenamed := !slices.ContainsFunc(after, func(m project.Member) bool { return m.Application == need.Server.Application }) &&
			now[0].servers[0].Application == changed
		c := Conflict{Client: need.Client, Name: need.Name, Network: now[0].network, Servers: now[0].servers, IsPresumed: need.IsPresumed}
		c.takesWrites = slices.ContainsFunc(c.Servers, after.takesWrites)
		isSaid := c.IsPresumed && slices.ContainsFunc(all, func(other Conflict) bool { return other.Name == c.Name })
		if !isRenamed && !isSaid {
			all = add(all, c)
		}
	}
	return all
}

// hasOtherOwner reports whether some server belongs to an application that none of the known servers belongs to.
func hasOtherOwner(servers, known []project.Member) bool {
	return slices.ContainsFunc(servers, func(m project.Member) bool {
		return !slices.ContainsFunc(known, func(old project.Member) bool { return old.Application == m.Application })
	})
}
