// Package unitset works out which units systemd has with a node's files, and the steps that take a running node from one
// such set to another (docs/adr/0228-switch-between-sets-of-units.md). It reads files only through an fs.FS, and runs nothing.
// Package provision carries the steps out.
package unitset

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const imageDir = "/usr/lib/systemd/system"

// A Set has the units that systemd would load from some files. It is not for concurrent use.
type Set struct {
	tree      tree
	fragments map[string]fragment // by the name of a unit or a template
	aliases   map[string]string
	ofOS      group                      // the names that the image defines, even if a config overrides them
	dropIns   map[string][]string        // by the name of the directory without ".d", the strongest first
	links     map[string]map[string]link // by the name of a directory such as a.target.wants, and then of the link
	guarded   group                      // by a lock
	lacks     map[string]string          // by the path of a Quadlet file, another one that it names and that does not exist
	units     map[string]*Unit           // remembers Unit
	timed     group                      // remembers IsTimed
	names     []string                   // remembers Names
	enabledBy map[string][]string        // remembers EnabledBy
}

// A fragment is the main file of a unit. Without text it is a mask.
type fragment struct {
	text        string
	files       []string // that it was read or generated from
	isGenerated bool
}

// A link makes one unit pull in another.
type link struct {
	file   string // the link itself, or the file that it is generated from
	isMask bool
}

// Load returns the units that a node has once some changes are made to its root. It generates units as this release does,
// so two sets never differ for an upgrade of the generator. What systemd could not read is left out.
func Load(root fs.FS, changes []change.Change) *Set { return loadFrom(newDisk(root), changes) }

// With is Load with the same root and other changes. It reads no file again.
func (s *Set) With(changes []change.Change) *Set { return loadFrom(s.tree.disk, changes) }

func loadFrom(d disk, changes []change.Change) *Set {
	s := &Set{
		tree: newTree(d, changes), fragments: map[string]fragment{}, aliases: map[string]string{}, ofOS: group{},
		dropIns: map[string][]string{}, links: map[string]map[string]link{}, guarded: group{}, lacks: map[string]string{}, units: map[string]*Unit{},
	}
	// The order is that of systemd.unit(5), the strongest first.
	for _, dir := range []string{"/etc/systemd/system.control", "/run/systemd/system.control", "/etc/systemd/system", "/run/systemd/system"} {
		s.readDir(dir)
	}
	s.generateQuadlets()
	s.generateFstab()
	s.readDir("/usr/local/lib/systemd/system")
	s.readDir(imageDir)
	s.readLocks()
	return s
}

func (s *Set) readDir(dir string) {
	for _, file := range s.tree.list(dir) {
		name := path.Base(file)
		switch path.Ext(name) {
		case ".d":
			owner := strings.TrimSuffix(name, ".d")
			s.dropIns[owner] = append(s.dropIns[owner], s.tree.list(file)...)
		case ".wants", ".requires", ".upholds":
			for _, entry := range s.tree.list(file) {
				isMask := s.tree.readLink(entry) == "/dev/null"
				s.addLink(name, path.Base(entry), link{entry, isMask})
			}
		default:
			if IsName(name) {
				s.readFragment(file)
			}
		}
	}
}

// readFragment reads a unit's file, a mask, an alias, or a link to a file elsewhere.
func (s *Set) readFragment(file string) {
	name, target := path.Base(file), s.tree.readLink(file)
	isInSearchPath := strings.HasSuffix(path.Dir(target), "/systemd/system") || path.Dir(target) == "/run/systemd/generator"
	if isInSearchPath && path.Base(target) != name {
		s.addAlias(name, path.Base(target))
		return
	}
	if path.Dir(file) == imageDir {
		s.ofOS[name] = true
	}
	if text, err := s.tree.ReadFile(file); err == nil {
		s.addFragment(name, fragment{text: string(text), files: []string{file}})
	}
}

func (s *Set) isTaken(name string) bool {
	_, exists := s.fragments[name]
	return exists || s.aliases[name] != ""
}

func (s *Set) addFragment(name string, f fragment) {
	if !s.isTaken(name) {
		s.fragments[name] = f
	}
}

func (s *Set) addAlias(name, target string) {
	if !s.isTaken(name) && target != templateOf(name) { // an instance may link to its template
		s.aliases[name] = target
	}
}

func (s *Set) addLink(dir, name string, l link) {
	if s.links[dir] == nil {
		s.links[dir] = map[string]link{}
	}
	if _, isHidden := s.links[dir][name]; !isHidden {
		s.links[dir][name] = l
	}
}

func (s *Set) generateQuadlets() {
	// The plan has reported a file of a config that is invalid, and the generator skips it too.
	files, _, _ := quadlet.Read(s.tree, filepath.SplitList(quadlet.SearchPath))
	services, err := quadlet.Convert(files)
	for _, failure := range quadlet.Failures(err) {
		if missing, ok := errors.AsType[quadlet.MissingError](failure); ok {
			s.lacks[failure.Path] = missing.Name
		}
	}
	sources := map[string][]string{}
	for _, f := range files {
		sources[f.Path] = f.Paths()
	}
	for _, service := range services {
		s.addFragment(service.Name, fragment{service.Text, sources[service.Source], true})
		for _, name := range service.Links {
			if dir, unit, isDependency := strings.Cut(name, "/"); isDependency {
				s.addLink(dir, unit, link{file: service.Source})
			} else {
				s.addAlias(name, service.Name)
			}
		}
	}
}

// generatesFrom reports whether a unit is generated from a file.
func (s *Set) generatesFrom(file string) bool {
	for _, f := range s.fragments {
		if f.isGenerated && slices.Contains(f.files, file) {
			return true
		}
	}
	return false
}

// resolve returns the real name of a unit that may be an alias.
func (s *Set) resolve(name string) string {
	for range maxLinks {
		target := s.aliases[name]
		if target == "" && !s.isTaken(name) {
			target = s.aliases[templateOf(name)]
		}
		if target == "" {
			break
		}
		_, instance, _ := splitName(name)
		name = instantiate(target, instance)
	}
	return name
}

// Names returns those of all units and templates, and of the instances that a file names. It leaves out aliases.
func (s *Set) Names() []string {
	if s.names != nil {
		return s.names
	}
	names := slices.Collect(maps.Keys(s.fragments))
	names = slices.AppendSeq(names, maps.Keys(s.dropIns))
	for _, links := range s.links {
		names = slices.AppendSeq(names, maps.Keys(links))
	}
	all := closure(names, func(name string) []string { return s.Unit(name).leadsTo() })
	maps.DeleteFunc(all, func(name string, _ bool) bool { return s.Unit(name) == nil })
	s.names = slices.Sorted(maps.Keys(all))
	return s.names
}

// Configured returns the units and templates that files outside the image define or extend. A template stands for those of
// its instances that have no files of their own.
func (s *Set) Configured() (units []*Unit) {
	for _, name := range s.Names() {
		u, template := s.Unit(name), s.Unit(templateOf(name))
		isLikeTemplate := template != nil && template != u && slices.Equal(template.Files, u.Files)
		if len(u.Files) > 0 && !isLikeTemplate {
			units = append(units, u)
		}
	}
	return units
}

// bootTargets are reached at every boot. The image's own units pull in the others.
func (s *Set) bootTargets() []string {
	return []string{
		s.resolve("default.target"), "multi-user.target", "basic.target", "sysinit.target", "local-fs.target", "swap.target",
		"sockets.target", "timers.target", "paths.target",
	}
}

// pulls returns the units that start with one.
func (s *Set) pulls(name string) []string {
	if u := s.Unit(name); u != nil {
		return u.pulls
	}
	if slices.Contains(s.bootTargets(), name) { // whose files a model of the image lacks
		return s.linked([]string{name}, ".wants", ".requires", ".upholds")
	}
	return nil
}

// Wanted returns the units that a boot starts.
func (s *Set) Wanted() map[string]bool { return closure(s.bootTargets(), s.pulls) }

// reachable returns the units that a boot starts, and those that a socket, a timer, a path or a lock may start later.
func (s *Set) reachable() group {
	roots := slices.AppendSeq(s.bootTargets(), maps.Keys(s.guarded))
	return closure(roots, func(name string) []string { return slices.Concat(s.pulls(name), s.Unit(name).leadsTo()) })
}

// EnabledBy returns the files that make other units pull one in, sorted.
func (s *Set) EnabledBy(name string) []string {
	if s.enabledBy == nil {
		s.enabledBy = map[string][]string{}
		for _, links := range s.links {
			for linked, l := range links {
				if unit := s.resolve(linked); !l.isMask {
					s.enabledBy[unit] = append(s.enabledBy[unit], l.file)
				}
			}
		}
	}
	return slices.Sorted(slices.Values(s.enabledBy[name]))
}

// IsTimed reports whether a timer or a path starts a service that systemd does not keep running.
func (s *Set) IsTimed(name string) bool {
	if s.timed == nil {
		s.timed = group{}
		for _, other := range s.Names() {
			if u := s.Unit(other); u.is(".timer", ".path") {
				s.timed[u.triggers] = true
			}
		}
	}
	u := s.Unit(name)
	return u != nil && s.timed[name] && u.is(".service") && u.settings.Last("Service", "Restart") != "always"
}
