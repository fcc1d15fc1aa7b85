package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/app/store/stage"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file refuses what a node of an earlier release would get wrong.

// checkAbilities refuses the settings that a node of a service would accept, and not obey.
func (c *Catalog) checkAbilities(d Draft, pl placement.Request) error {
	for i, s := range pl.Services {
		for _, n := range pl.NodesOf(i) {
			can, isUp := c.Live[n.Name]
			isOld := isUp && can.Compose < project.Stopping
			isEarlier := isUp && can.Compose < project.Concurrent
			switch {
			case d.Consents.Adopt != "" && !isUp && len(s.Data) > 0:
				return fmt.Errorf("service %s cannot adopt data on %s, which is down; wait for that node", s.Name, n.Name)
			case d.Consents.Adopt != "" && isUp && can.Compose < project.Guarding:
				return fmt.Errorf("the release of %s cannot adopt a project; update that node first", n.Name)
			case isEarlier && s.Archive != nil:
				return fmt.Errorf("service %s has more files than release 0.5.0 takes; update %s first", s.Name, n.Name)
			case isEarlier && len(s.Detours()) > 0:
				return fmt.Errorf("another group has the same private port, and under release 0.5.0 service %s would connect to that; update %s first", s.Name, n.Name)
			case isOld && s.StartsFirst():
				return fmt.Errorf("service %s has 'order: start-first', which release 0.4.0 ignores; update %s first", s.Name, n.Name)
			case isOld && s.HasPrivatePorts():
				return fmt.Errorf("service %s has private ports, which no other node could reach under release 0.4.0; update %s first", s.Name, n.Name)
			case s.HasPrivatePorts() && len(pl.Nodes) > 1 && !n.Address.Is4() && !n.SecondAddress.Is4():
				return fmt.Errorf("service %s has private ports, which need IPv4, and %s has no such address; publish them with an address, as in '[::]:5432:5432', and use the firewall", s.Name, n.Name)
			}
		}
	}
	return nil
}

// checkTimers refuses a schedule that a node of release 0.4.0 would ignore, or whose runs such a replica would not record.
func (c *Catalog) checkTimers(pl placement.Request) error {
	for i, s := range pl.Services {
		s.Inherited = nil // a node that takes no such backups is reported, and keeps no deploy from it
		if s.Tasks().When() == "" {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(c.Live)) {
			runsIt := pl.Selector.Matches(c.Nodes[name].Labels) && pl.Entries[i].Matches(c.Nodes[name].Labels)
			isConcerned := c.Nodes[name].Replica || runsIt
			if isConcerned && c.Live[name].Compose < project.Stopping {
				return fmt.Errorf("the %s of service %s needs release 0.5.0 on its nodes and on all replicas; update %s first", s.Tasks().Kind(), s.Name, name)
			}
			if runsIt && c.IsOf050(name) && hasLaterSettings(s.Tasks()) {
				return fmt.Errorf("the %s of service %s has settings that release 0.5.0 would ignore; update %s first", s.Tasks().Kind(), s.Name, name)
			}
		}
	}
	return nil
}

func hasLaterSettings(t project.Tasks) bool {
	if b := t.Backup; b != nil {
		return b.Timing != project.Timing{} || len(b.Files) > 0 || b.TrialInterval > 0 || b.MisreadPassword != ""
	}
	return t.Job.Timing != project.Timing{}
}

// IsOf050 reports whether a node is up, and knows only the requests of release 0.5.0.
func (c *Catalog) IsOf050(node string) bool {
	can, isUp := c.Live[node]
	return isUp && can.Compose < project.Guarding
}

// checkReleases refuses early what a node or a coordinator of release 0.3.0 would refuse in a turn.
func (c *Catalog) checkReleases(d Draft) error {
	var old []string
	for _, name := range slices.Sorted(maps.Keys(c.Live)) {
		n := c.Nodes[name]
		concerned := n.Replica || d.For(n.Labels) != ""
		if concerned && c.Live[name].Compose < project.Format {
			old = append(old, name)
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("a Compose project needs release 0.4.0 on its nodes and on all replicas; update %s first", strings.Join(old, ", "))
	}
	return nil
}

// checkGuards refuses what a node of release 0.4.0 would do to the data of a service without asking.
func (c *Catalog) checkGuards(d Draft, pl placement.Request) error {
	for i, s := range pl.Services {
		at := slices.IndexFunc(pl.Before, func(old placement.Earlier) bool { return old.Name == s.Name && len(old.Data) > 0 })
		if at < 0 {
			continue
		}
		old := pl.Before[at]
		dropsData := slices.ContainsFunc(old.Data, func(data string) bool { return !slices.Contains(s.Data, data) })
		abandons := dropsData && !slices.Contains(d.Consents.EmptyVolumes, s.Name)
		overwrites := !plan.HaveSameFiles(old.Files, s.Files) && !slices.Contains(d.Consents.ReplaceFiles, s.Name)
		if !abandons && !overwrites {
			continue
		}
		for _, n := range pl.NodesOf(i) {
			if can, isUp := c.Live[n.Name]; isUp && can.Compose < project.Stopping {
				return fmt.Errorf("service %s gets other files or mounts, and release 0.4.0 does not guard what it has written; update %s first, or agree with --replace-files %[1]s or --empty-volumes %[1]s", s.Name, n.Name)
			}
		}
	}
	return nil
}

// checkStops refuses a draft whose order a node or a coordinator of release 0.4.0 would not keep.
func (c *Catalog) checkStops(ctx context.Context, d Draft) error {
	var old []string
	for _, name := range slices.Sorted(maps.Keys(c.Live)) {
		concerned := c.Nodes[name].Replica || c.Progress[name].Held[d.Group] != ""
		if concerned && c.Live[name].Compose < project.Stopping {
			old = append(old, name)
		}
	}
	if len(old) == 0 || len(c.Nodes) == 1 {
		return nil
	}
	before := c.InEffect(d.Group)
	text, _ := c.Document(ctx, d.Group, before) // a new revision may repair that
	change := stage.Change{Goal: c.staged(ctx, d), History: []stage.Revision{c.staged(ctx, Draft{Group: d.Group, Revision: before, Text: text})}}
	for _, n := range c.Nodes {
		if _, needed := change.Stop(stage.Node{Facts: n.Labels, Held: project.ParseShare(before.For(n.Labels))}); needed {
			return fmt.Errorf("a service with data or standbys would move or get another name, and could run twice under release 0.4.0; update %s first", strings.Join(old, ", "))
		}
	}
	return nil
}

// staged leaves out what cannot be read.
func (c *Catalog) staged(ctx context.Context, d Draft) stage.Revision {
	r := stage.Revision{Document: d.Digest, Selector: d.Selector}
	m, _ := project.ParseManifest(d.Text)
	for _, e := range m.Services {
		s, _ := c.parts(d.Group).service(ctx, e.Part)
		r.Services = append(r.Services, stage.Service{Placement: e.Placement, Details: stage.DetailsOf(e.Part, s)})
	}
	return r
}
