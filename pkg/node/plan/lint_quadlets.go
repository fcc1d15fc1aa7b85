package plan

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

const rootlessDir = quadletDir + "users"

// lintQuadlets reports all that the generator would, because on a node that only goes to the journal.
func (p *planner) lintQuadlets() {
	files, unread := p.parseQuadlets()
	services, err := quadlet.Convert(files)
	for {
		more := p.quadletsOnNode(quadlet.Failures(err), files)
		if len(more) == 0 {
			break
		}
		files = append(files, more...)
		services, err = quadlet.Convert(files)
	}
	for _, failure := range quadlet.Failures(err) {
		if at, ours := p.origin[failure.Path]; ours && !unread[failure.Path] {
			p.reportQuadlet(at, failure)
		}
	}
	for _, s := range services {
		at, ours := p.origin[s.Source]
		if !ours || unread[s.Source] {
			continue
		}
		for _, warning := range s.Warnings {
			p.Warnf(at, "%s", strings.TrimPrefix(warning, path.Dir(s.Source)+"/"))
		}
		generated := change.NewFile(0o644, s.Text)
		ofFile := slices.DeleteFunc(strings.Split(s.Text, "\n"), func(line string) bool { return slices.Contains(s.Added, line) })
		p.lintCommands(at, change.NewFile(0o644, strings.Join(ofFile, "\n")))
		p.lintReadOnlyPaths(at, s.Source, generated.Data)
		p.lintClientUser(at, systemdconf.Parse(generated.Data))
		if path.Ext(s.Source) == ".container" {
			if !p.mayStart(s) {
				p.Warnf(at, "nothing in this config starts %s; add [Install] with WantedBy=multi-user.target", path.Base(s.Source))
			}
			for _, dropIn := range p.dropInsOf(unitDir + s.Name) {
				p.lintLostLimits(p.origin[dropIn], p.settingsOf(at, dropIn), "put it in "+path.Base(s.Source)+", or in a drop-in of that file")
				p.lintLateCommands(dropIn, s)
			}
			socket := strings.TrimSuffix(s.Name, ".service") + ".socket"
			if at, isActivated := p.origin[unitDir+socket]; isActivated {
				p.Warnf(at, "the container of %s does not get the socket of %s, as it would under podman; use PublishPort=", path.Base(s.Source), socket)
			}
		}
	}
}

// lintLateCommands warns of commands in a drop-in of a generated service, whose own ExecStartPre= starts the container.
func (p *planner) lintLateCommands(dropIn string, s quadlet.Service) {
	at := p.origin[dropIn]
	for _, setting := range p.settingsOf(at, dropIn) {
		if setting.Section == "Service" && setting.Key == "ExecStartPre" {
			p.Warnf(at, "%s:%d: here, ExecStartPre= comes after the command that starts the container; put it in %s, or in a drop-in of that file",
				path.Base(dropIn), setting.Line, path.Base(s.Source))
		}
	}
}

// mayStart reports whether the config enables a generated service, decides against that, or names it in another file.
func (p *planner) mayStart(s quadlet.Service) bool {
	stem := strings.TrimSuffix(s.Name, ".service")
	_, isDecided := p.record.Enabled[s.Name]
	if len(s.Links) > 0 || isDecided || p.config.Partial || strings.HasSuffix(stem, "@") {
		return true
	}
	for name := range p.origin {
		base := path.Base(name)
		isTrigger := slices.Contains([]string{stem + ".timer", stem + ".socket", stem + ".path"}, base)
		if isTrigger || base == s.Name {
			return true
		}
	}
	names := []string{s.Name, path.Base(s.Source), "start " + stem}
	return slices.ContainsFunc(names, func(text string) bool { return p.mentions(text, s.Source) })
}

// isMisplacedQuadlet reports whether a Quadlet file or its drop-in is in a part of /etc where the generator does not look.
func (p *planner) isMisplacedQuadlet(name string, e change.Entry) bool {
	main := configuredBy(name)
	extension := path.Ext(main)
	if !slices.Contains(quadlet.Extensions, extension) || !within(name, "/etc") || strings.HasPrefix(name, quadletDir) {
		return false
	}
	isNetworkd := extension == ".network" && path.Dir(main)+"/" != unitDir && !strings.Contains(name, "container")
	section := "[" + extension[1:] + "]"
	if isNetworkd || !strings.Contains(strings.ToLower(string(e.Data)), section) || p.isInVolume(name) || p.mentions(name, name) {
		return false
	}
	for link := range p.origin {
		if l := p.wanted[link]; l.Kind == change.Symlink && within(link, path.Clean(quadletDir)) && within(name, linkTarget(link, l)) {
			return false
		}
	}
	return true
}

// parseQuadlets returns the config's files with their drop-ins. One that is invalid, or remote and
// not fetched, is empty and unread: others can still name it.
func (p *planner) parseQuadlets() (files []*quadlet.File, unread map[string]bool) {
	var names []string
	dropIns := map[string][]string{} // by the name of their directory
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		switch {
		case !strings.HasPrefix(name, quadletDir) || within(name, rootlessDir) || p.wanted[name].Kind != change.File:
		case slices.Contains(quadlet.Extensions, path.Ext(name)):
			names = append(names, name)
			p.lintQuadletUnit(name)
		case configuredBy(name) != name:
			dir := path.Base(path.Dir(name))
			dropIns[dir] = append(dropIns[dir], name)
			p.lintQuadletUnit(name)
		}
	}
	unread = map[string]bool{}
	for _, name := range names {
		file := &quadlet.File{Path: name}
		unread[name] = len(p.wanted[name].Data) == 0
		for _, part := range append([]string{name}, applicable(dropIns, name)...) {
			if err := file.Add(part, string(p.wanted[part].Data)); err != nil {
				p.Errorf(p.origin[part], "%v", err)
				unread[name] = true
			}
		}
		files = append(files, file)
	}
	return files, unread
}

// applicable returns the drop-ins of a Quadlet file in order. Of two with one name, the more specific counts.
func applicable(dropIns map[string][]string, file string) []string {
	byName := map[string]string{}
	for _, dir := range slices.Backward(quadlet.DropInDirs(file)) {
		for _, name := range dropIns[dir] {
			byName[path.Base(name)] = name
		}
	}
	return lists.InKeyOrder(byName)
}

// lintQuadletUnit checks the sections that the generator hands to systemd.
func (p *planner) lintQuadletUnit(name string) {
	at, sections := p.origin[name], []string{"Unit", "Service"}
	passed := slices.DeleteFunc(p.settingsOf(at, name), func(s systemdconf.Setting) bool {
		namesUnits := s.Section == "Unit" && slices.ContainsFunc(quadlet.Extensions, func(e string) bool { return strings.Contains(s.Value, e) })
		return !slices.Contains(sections, s.Section) || s.Key == "" || namesUnits
	})
	for _, problem := range systemdconf.Check(systemdconf.Manager, passed, sections) {
		p.Warnf(at, "%s:%d: %s", path.Base(name), problem.Line, problem.Text)
	}
}

// quadletsOnNode returns the missing files that the node has from elsewhere, such as another config.
func (p *planner) quadletsOnNode(failed []quadlet.FileError, known []*quadlet.File) (files []*quadlet.File) {
	for _, failure := range failed {
		missing, ok := errors.AsType[quadlet.MissingError](failure)
		name := quadletDir + path.Base(missing.Name)
		isKnown := slices.ContainsFunc(slices.Concat(known, files), func(f *quadlet.File) bool { return f.Path == name })
		if !ok || isKnown {
			continue
		}
		e := p.lookup(p.config.At(""), name)
		if _, owned := owner(p.Others, name); owned {
			e, _ = p.whole.Lookup(name) // p.lookup has reported the error
		}
		if file, err := quadlet.Parse(name, string(e.Data)); err == nil && e.Kind == change.File {
			files = append(files, file)
		}
	}
	return files
}

func (p *planner) reportQuadlet(at position, failure quadlet.FileError) {
	missing, isMissing := errors.AsType[quadlet.MissingError](failure)
	switch {
	case isMissing && p.Group != "" && p.isModel():
		p.Warnf(at, "%s needs %s, which this config lacks; a node refuses it unless another of its configs has that file", path.Base(failure.Path), missing.Name)
	default:
		p.undefined(at, "%v", failure)
	}
}

// isModel reports whether the plan is for the image alone, which says nothing of a node's other configs.
func (p *planner) isModel() bool {
	system := p.whole
	for {
		switch s := system.(type) {
		case *Overlay:
			system = s.System
		case traced:
			system = s.System
		case Image:
			return true
		default:
			return false
		}
	}
}
