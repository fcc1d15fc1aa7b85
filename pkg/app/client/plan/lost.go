package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides how an application comes back after the loss of a node. It goes only by the present state, so a service
// that has been restored is never restored again: its data is no longer on the lost node.

// A Stranded is an application that a lost node has run, or that its successor runs.
type Stranded struct {
	Name     string
	Services []StrandedService
	// Deployed is when it has last got other definitions.
	Deployed time.Time
}

// A StrandedService is a service of a Stranded.
type StrandedService struct {
	project.Member
	// IsLost says that its data is on the lost node, and HasSurvived that it is on another.
	IsLost, HasSurvived bool
	// HasNoNode says that neither the successor nor any other node matches its constraints.
	HasNoNode bool
	// WasPerNode says that the lost node had per-node volumes of it. Those count as Unsaved if no other node runs it.
	WasPerNode bool
	// HasNoDataNode says that its lost data is in the project's files, so that only a debt keeps it from starting on another node.
	HasNoDataNode bool

	HasBackups bool
	LastGood   time.Time // of its last backup; zero if none is on record
	// Directory is set if that is where its backups are. It may have gone with the node.
	Directory string
	Unsaved   []string           // its lost data that no backup has
	Places    []datarecord.Entry // that it is owed if it is restored
}

// WrittenFiles is what is known of the project's files that a service without other data has changed on the lost node.
type WrittenFiles struct {
	// IsOwed and IsPaid are what the records say of this loss.
	IsOwed, IsPaid bool
	// Recorded names the files in the debt, or in the record of the service's only node.
	Recorded []string
	// Saved is the time of the lost node's last backup of such files. SeemsPlaced says that the history of revisions has
	// a restore or a move after that.
	Saved       time.Time
	SeemsPlaced bool
}

// Of returns the service with those files. The records decide wherever they have any. They may be missing,
// or lack a file that was first changed after the node's last plan, so a backup counts too.
func (w WrittenFiles) Of(s StrandedService) StrandedService {
	isSaved := !w.Saved.IsZero()
	switch {
	case w.IsPaid:
	case isSaved && (w.IsOwed || len(w.Recorded) > 0 || !w.SeemsPlaced):
		s.IsLost, s.HasNoDataNode, s.HasBackups, s.LastGood = true, true, true, w.Saved
	case len(w.Recorded) > 0:
		s.IsLost, s.HasNoDataNode, s.Unsaved = true, true, w.Recorded
	}
	return s
}

// A StrandedRecovery is what brings a Stranded back. With no service in it, the application follows the labels by itself.
type StrandedRecovery struct {
	Stranded
	Restored []string
	Emptied  []string // the services that start without any of their data
	Moved    []string // all that get another node, if none is restored
	// Unagreed are the services that would start without some data, although the operator has not given it up.
	Unagreed []string
}

// Recovery takes the data that the operator gives up. APPLICATION gives up what no backup has. APPLICATION/SERVICE does that for
// one service or, if its backups lack nothing, gives those up too: they may be gone.
func (a Stranded) Recovery(givenUp []string) StrandedRecovery {
	c := StrandedRecovery{Stranded: a}
	var sharers []string // whose data is in the backups of other services
	for _, s := range a.Services {
		isNamed := slices.Contains(givenUp, a.Name+"/"+s.Service)
		isGivenUp := isNamed || slices.Contains(givenUp, a.Name)
		if s.IsLost || s.HasNoNode {
			c.Moved = append(c.Moved, s.Service)
		}
		if len(s.Unsaved) > 0 && !isGivenUp {
			c.Unagreed = append(c.Unagreed, s.Service)
		}
		// Without a record there may still be snapshots, as in a cluster that was restored a moment ago.
		dropsBackups := isNamed && (len(s.Unsaved) == 0 || s.LastGood.IsZero())
		switch {
		case !s.IsLost:
		case s.HasBackups && !dropsBackups:
			c.Restored = append(c.Restored, s.Service)
		case !s.HasBackups && len(s.Unsaved) == 0:
			sharers = append(sharers, s.Service)
		case isGivenUp:
			c.Emptied = append(c.Emptied, s.Service)
		}
	}
	if len(c.Restored) == 0 && len(c.Emptied) > 0 {
		c.Emptied = append(c.Emptied, sharers...)
	}
	return c
}

// Refusal is nil unless data would start empty unasked. No --yes changes that.
func (c StrandedRecovery) Refusal() error {
	if len(c.Unagreed) == 0 {
		return nil
	}
	var places, options []string
	for _, s := range c.Services {
		if slices.Contains(c.Unagreed, s.Service) {
			places = append(places, without(s.Unsaved, places)...)
			options = append(options, "--empty-volumes "+c.Name+"/"+s.Service)
		}
	}
	return fmt.Errorf("no backup has %s; to start without that data, add %s", strings.Join(places, ", "), strings.Join(options, " "))
}

// StartsByItself reports whether the successor's name or labels alone may start a service that the Refusal is about.
func (c StrandedRecovery) StartsByItself() bool {
	return slices.ContainsFunc(c.Services, func(s StrandedService) bool { return s.WasPerNode && slices.Contains(c.Unagreed, s.Service) })
}

// Intent returns the verb that takes the application to a node, or false if it needs none.
func (c StrandedRecovery) Intent(node string) (i Intent, isNeeded bool) {
	i = Intent{Application: c.Name, Node: node, Yes: true, NoBackup: true}
	i.Overrides.EmptyVolumes = c.Emptied
	switch {
	case len(c.Moved) == 0:
		return i, false
	case c.Name == project.ProxyGroup:
		i.Verb, i.Node, i.Proxy.Node = SetProxy, "", node
		i.Timeout = 15 * time.Second // its certificates may need a change of DNS, which must not hold up the data
	case len(c.Restored) > 0:
		i.Verb, i.Services = Restore, c.Restored
	default:
		i.Verb, i.Services = Resettle, c.Moved
	}
	return i, true
}

// Lines describes the recovery for people, with the age of the data.
func (c StrandedRecovery) Lines(node string, now time.Time) (lines []string) {
	if err := c.Refusal(); err != nil {
		return []string{fmt.Sprintf("%s: stays down, because %v", c.Name, err)}
	}
	replaced := slices.Concat(c.Restored, c.Emptied)
	if len(c.Moved) == 0 {
		lines = append(lines, "has nothing to restore or to move, and is checked")
	} else if len(replaced) == 0 {
		lines = append(lines, "moves to "+node)
	}
	var survivors []string
	for _, s := range c.Services {
		lines = append(lines, c.linesOf(s, node, now)...)
		if s.HasSurvived {
			survivors = append(survivors, s.Service)
		}
	}
	isOutdated := func(s StrandedService) bool {
		return slices.Contains(c.Restored, s.Service) && !s.LastGood.IsZero() && s.LastGood.Before(c.Deployed)
	}
	if slices.ContainsFunc(c.Services, isOutdated) {
		lines = append(lines, "its data is older than its last deploy, so it gets the images and settings that wrote that data; deploy again afterwards")
	}
	if len(survivors) > 0 && len(replaced) > 0 {
		lines = append(lines, fmt.Sprintf("the data of %s stays as it is now, and may not fit the data of %s", strings.Join(survivors, ", "), strings.Join(replaced, ", ")))
	}
	for at, line := range lines {
		lines[at] = c.Name + ": " + line
	}
	return lines
}

func (c StrandedRecovery) linesOf(s StrandedService, node string, now time.Time) []string {
	switch {
	case slices.Contains(c.Emptied, s.Service):
		return []string{fmt.Sprintf("%s starts on %s without its data", s.Service, node)}
	case s.WasPerNode:
		return []string{s.Service + " has per-node volumes, and those of the lost node do not come back"}
	case !slices.Contains(c.Restored, s.Service):
		return nil
	}
	line := fmt.Sprintf("%s is to be restored on %s, but has no backup on record, and stays down unless it has a snapshot", s.Service, node)
	if !s.LastGood.IsZero() {
		age := span.Format(max(time.Second, now.Sub(s.LastGood)).Round(time.Second))
		line = fmt.Sprintf("%s is to be restored on %s, from a backup on record that is %s old (%s)", s.Service, node, age, s.LastGood.UTC().Format(time.RFC3339))
	}
	if s.Directory != "" {
		line += fmt.Sprintf("; that needs the directory %s on %s", s.Directory, node)
	}
	if len(s.Unsaved) > 0 {
		return []string{line, fmt.Sprintf("%s starts without %s", s.Service, strings.Join(s.Unsaved, ", "))}
	}
	return []string{line}
}

// InOrderOfNeed puts the proxy first, and each application after those whose servers it uses. needs has, by client, those
// that its settings name.
func InOrderOfNeed(all []Stranded) (ordered []Stranded, needs map[string][]string) {
	var members neighbours.Node
	for _, a := range all {
		for _, s := range a.Services {
			members = append(members, s.Member)
		}
	}
	needs = map[string][]string{}
	uses := map[string][]string{}
	for _, need := range members.Needs() {
		client, server := need.Client.Application, need.Server.Application
		uses[client] = append(uses[client], server)
		if !need.IsPresumed && !slices.Contains(needs[client], server) {
			needs[client] = append(needs[client], server)
		}
	}
	var visited []string
	var visit func(name string)
	visit = func(name string) {
		at := slices.IndexFunc(all, func(a Stranded) bool { return a.Name == name })
		if at < 0 || slices.Contains(visited, name) {
			return
		}
		visited = append(visited, name)
		for _, server := range uses[name] {
			visit(server)
		}
		ordered = append(ordered, all[at])
	}
	visit(project.ProxyGroup)
	for _, a := range all {
		visit(a.Name)
	}
	return ordered, needs
}
