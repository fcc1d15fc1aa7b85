package succession

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file names what is on Old besides the services that move.

// surveyOld comes AFTER the moves are planned.
func (p *Plan) surveyOld(f Facts, labels registry.Labels) {
	for _, g := range f.Groups {
		p.surveyGroup(f, g, labels)
		p.surveyRecords(f, g)
	}
	p.surveyData(f)
	p.surveyContainers(f)
	p.surveyVolumes(f)
	if f.Old.InKubernetes {
		p.stayf("%s is a node of Kubernetes, whose pods and volumes this command does not move", p.Old)
	}
	if f.BackupDirectory != "" {
		p.noteBackups("the cluster's backups", f.BackupDirectory)
	}
}

func (p *Plan) noteBackups(subject, directory string) {
	p.notef("%s in the directory %s go with %s; unless the nodes share it, copy it to %s", subject, directory, p.Old, p.New)
}

// moves reports whether a step moves an application.
func (p *Plan) moves(application string) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool {
		return slices.ContainsFunc(s.Moves, func(m Move) bool { return m.Application == application && !m.IsDone })
	})
}

func (p *Plan) surveyGroup(f Facts, g Group, labels registry.Labels) {
	isConfig := len(g.Services) == 0 && g.Selector.Matches(f.Old.Labels)
	if isConfig && !g.Selector.Matches(labels) {
		p.stayf("group %s configures %s, and its selector %q does not match %s; change it with 'nodectl group set %[1]s --selector LABELS'", g.Name, p.Old, g.Selector, p.New)
	}
	if g.IsBehind && (isConfig || len(g.On(p.Old)) > 0 && !p.moves(g.Name)) {
		p.stayf("%s does not run on %s yet; see 'nodectl group status %[1]s'", g.Name, p.New)
	}
	if g.IsHalfway && !p.moves(g.Name) {
		const format = "%s last worked on %s, and its present revision does not; see %s, and then run %s, or move it back"
		p.stayf(format, g.Name, p.Old, f.Words.Quote("status", g.Name), f.Words.Quote("deploy", g.Name))
	}
	if p.moves(g.Name) {
		p.Notes = append(p.Notes, plan.NotesOnDisks(g.Name, f.Old.Records[g.Name], p.New, f.New.Records)...)
	}
	for _, s := range g.On(p.Old) {
		if s.HasPublicPorts && g.Name != project.ProxyGroup {
			p.notef("service %s of %s publishes ports; their clients have to use the address of %s instead of that of %s", s.Name, g.Name, p.New, p.Old)
		}
		if s.BackupDirectory != "" {
			p.noteBackups("the backups of service "+s.Name+" of "+g.Name, s.BackupDirectory)
		}
	}
}

// surveyData leaves out the proxy's certificates, which each node gets by itself.
func (p *Plan) surveyData(f Facts) {
	for _, d := range f.Old.Stored {
		isOfNoValue := d.Kind == project.OfSystem || d.Kind == project.Unchanged || d.Kind == project.OnNetwork
		isOfNoValue = isOfNoValue || d.Kind == project.Unmanaged // surveyContainers or surveyVolumes names it
		isNamed := slices.ContainsFunc(f.Group(d.Group).On(p.Old), func(s Service) bool { return s.HasData && slices.Contains(d.Services, s.Name) })
		switch {
		case isOfNoValue, d.Group == project.ProxyGroup:
		case d.Kind == project.InContainer && f.isGivenUp(d):
			p.notef("%s gives up %s (%s)", d.Group, d.Name, size.Human(d.Bytes))
		case d.Kind == project.InContainer && len(f.Group(d.Group).On(p.Old)) > 0: // moveOf has named it
		case d.Leftover && f.Group(d.Group).Name == "":
			p.notef("%s of the removed application %s (%s) goes with %s", d.Name, d.Group, size.Human(d.Bytes), p.Old)
		case d.Leftover:
			p.notef("a leftover of %s goes with %s: %s (%s)", d.Group, p.Old, d.Name, size.Human(d.Bytes))
		case p.moves(d.Group):
			p.Bytes += d.Bytes
		case !isNamed: // otherwise its service is why Old stays
			p.stayf("%s of %s is in use on %s (%s)", d.Name, d.Group, p.Old, size.Human(d.Bytes))
		}
	}
}

// surveyContainers lets a group's Quadlet container go with Old, unless it may have data in the node's directories.
// surveyGroup checks that New has the group.
func (p *Plan) surveyContainers(f Facts) {
	var byHand []string
	for _, c := range f.Old.Containers {
		group := f.groupOf(c)
		data := slices.DeleteFunc(slices.Clone(c.WritableBinds), project.IsSystemPath)
		switch {
		case group == "":
			byHand = append(byHand, c.Name)
		case len(data) > 0:
			const format = "%s of group %s can write to %s on %s, which this command does not move; copy what you need to %s, and run 'nodectl remove %[4]s'"
			p.stayf(format, c.Unit, group, strings.Join(data, ", "), p.Old, p.New)
		}
	}
	if len(byHand) > 0 {
		p.stayf("%s has containers that were started by hand: %s; deploy them with appctl, or remove them", p.Old, strings.Join(byHand, ", "))
	}
}

// groupOf returns the group whose Quadlet file has made a container of Old, or "".
func (f Facts) groupOf(c Container) string {
	isItsUnit := func(pattern string) bool {
		matches, _ := path.Match(strings.ReplaceAll(pattern, `\`, `\\`), c.Unit) // a unit's name has no other special character
		return matches
	}
	for _, g := range f.Groups {
		if g.Selector.Matches(f.Old.Labels) && slices.ContainsFunc(g.Units, isItsUnit) {
			return g.Name
		}
	}
	return ""
}

// surveyVolumes counts an anonymous volume only through its container.
func (p *Plan) surveyVolumes(f Facts) {
	var named []string
	anonymous := 0
	for _, v := range f.Old.Volumes {
		switch {
		case slices.ContainsFunc(f.Old.Stored, func(d project.Stored) bool { return d.Path == v.Path || d.IsNamed("the volume "+v.Name) }):
		case v.IsAnonymous:
			anonymous++
		default:
			named = append(named, v.Name)
		}
	}
	if len(named) > 0 {
		p.stayf("%s has volumes of no application: %s; save what you need of them, and remove them", p.Old, strings.Join(named, ", "))
	}
	if anonymous > 0 {
		p.notef("%d anonymous volume(s) of no application go with %s", anonymous, p.Old)
	}
}
