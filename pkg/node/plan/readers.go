package plan

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// This file finds the services that read a changed file (docs/adr/0206-readers-and-drift.md). A service reads the paths
// that its unit names, all below them, and what the configs' scripts and settings among those name in turn.

// WithReaders returns changes with their Readers. system and layers are those AFTER the changes.
func WithReaders(changes []change.Change, system System, layers []Layer) []change.Change {
	if !slices.ContainsFunc(changes, mayBeRead) {
		return changes
	}
	f := readerFinder{system: system, written: map[string]bool{}}
	for _, l := range layers {
		for name := range l.Record.Written {
			f.written[name] = true
		}
		f.startedAtBoot = append(f.startedAtBoot, Survey{System: system, Layer: l}.Started()...)
	}
	changes = slices.Clone(changes)
	services := f.services()
	for _, unit := range slices.Sorted(maps.Keys(services)) {
		reads := f.readsOf(unit, services[unit])
		for i, c := range changes {
			verb := reads.verbFor(c.Path)
			if r := (change.Reader{Unit: unit, Verb: verb}); verb != "" && mayBeRead(c) && !slices.Contains(c.Readers, r) {
				changes[i].Readers = append(slices.Clip(c.Readers), r)
			}
		}
	}
	return changes
}

func mayBeRead(c change.Change) bool {
	isDirectory := c.Old.Kind == change.Directory || c.New.Kind == change.Directory
	return !isDirectory && !within(c.Path, "/var/lib/corebox/config") && serviceOf(c.Path, c.New) == "" && !isInstallLink(c.Path)
}

// isUnread reports whether neither the system nor a service is known to read a file. It takes a change of WithReaders.
func isUnread(c change.Change) bool {
	const readOnDemand = `/etc/ssh /etc/sudoers /etc/sudoers.d /etc/corebox /etc/hosts /etc/resolv.conf /etc/motd /etc/motd.d /etc/issue /etc/issue.d
		/etc/profile /etc/profile.d /etc/ssl /etc/docker /etc/localtime /etc/modprobe.d /etc/environment`
	if !mayBeRead(c) || len(c.Readers) > 0 || isAccountFile(c.Path) || within(c.Path, strings.Fields(readOnDemand)...) || strings.Contains(c.Path, "/.ssh/") {
		return false
	}
	return len(Activation([]change.Change{c}, false)) == 0 || strings.HasPrefix(c.Path, quadletDir) && quadletService(path.Base(c.Path), c.New) == ""
}

// serviceOf returns the service that a unit file, a drop-in or a Quadlet file belongs to, or "".
func serviceOf(name string, e change.Entry) string {
	dir, file := path.Split(name)
	parent := path.Base(dir)
	isDropIn := path.Ext(file) == ".conf"
	switch {
	case dir == unitDir && path.Ext(file) == ".service":
		return file
	case dir == quadletDir && path.Ext(file) == ".container":
		return quadletService(file, e)
	case isDropIn && dir == unitDir+parent+"/" && strings.HasSuffix(parent, ".service.d"):
		return strings.TrimSuffix(parent, ".d")
	case isDropIn && dir == quadletDir+parent+"/" && strings.HasSuffix(parent, ".container.d"):
		return strings.TrimSuffix(parent, ".container.d") + ".service"
	}
	return ""
}

// servicePattern returns the pattern for the instances of a template, and any other name as it is.
func servicePattern(unit string) string { return strings.Replace(unit, "@.", "@*.", 1) }

type readerFinder struct {
	system        System
	written       map[string]bool // by any layer
	startedAtBoot []string
}

// services returns the settings that the layers give to each service.
func (f readerFinder) services() map[string]systemdconf.Settings {
	services := map[string]systemdconf.Settings{}
	for _, name := range slices.Sorted(maps.Keys(f.written)) { // a unit comes before its drop-ins
		if serviceOf(name, change.Entry{}) == "" {
			continue
		}
		e, _ := f.system.Lookup(name) // what cannot be read names nothing
		if unit := serviceOf(name, e); e.Kind == change.File && unitName().MatchString(unit) {
			unit = servicePattern(unit)
			services[unit] = append(services[unit], systemdconf.Parse(e.Data)...)
		}
	}
	return services
}

// reads are the patterns of the paths that one service reads.
type reads struct {
	atStart  []string // in a way that no reload repeats
	onReload []string
	others   []string
	restart  change.Verb
}

// verbFor prefers a restart, because only that proves that the service can start with the file.
func (r reads) verbFor(name string) change.Verb {
	matches := func(pattern string) bool { _, found := matchAbove(pattern, name); return found }
	switch {
	case slices.ContainsFunc(r.atStart, matches):
		return r.restart
	case slices.ContainsFunc(r.onReload, matches):
		return change.Reload
	case slices.ContainsFunc(r.others, matches):
		return r.restart
	}
	return ""
}

// restartVerb says how a service gets a file that it reads only when it starts.
func restartVerb(settings systemdconf.Settings, startsAtBoot bool) change.Verb {
	isSet := func(section, key string) bool {
		return slices.Contains([]string{"1", "yes", "y", "true", "t", "on"}, strings.ToLower(settings.Last(section, key)))
	}
	switch {
	case isSet("Unit", "RefuseManualStop"), isSet("Unit", "RefuseManualStart"): // systemd would refuse a restart
		return change.Wait
	case settings.Last("Service", "Type") != "oneshot":
		return change.Restart
	case startsAtBoot: // it may have ended
		return change.Start
	case isSet("Service", "RemainAfterExit"):
		return change.Restart
	}
	return change.Wait // a job of a timer or of the shutdown, which must neither run now nor be interrupted
}

func (f readerFinder) readsOf(unit string, settings systemdconf.Settings) reads {
	r := reads{restart: restartVerb(settings, slices.Contains(f.startedAtBoot, unit))}
	stem := strings.TrimSuffix(unit, ".service")
	prefix, _, _ := strings.Cut(stem, "@")
	specifiers := strings.NewReplacer("%i", "*", "%I", "*", "%H", "*", "%l", "*", "%n", unit, "%N", stem, "%p", prefix, "%E", "/etc", "%S", "/var/lib", "%t", "/run")
	for _, s := range settings {
		value := specifiers.Replace(s.Value)
		isRelative := s.Section == "Container" && (s.Key == "EnvironmentFile" && !path.IsAbs(value) || s.Key == "Volume" && strings.HasPrefix(value, "."))
		if isRelative {
			value = quadletDir + value
		}
		switch s.Key {
		case "X-ReloadOn":
			r.onReload = append(r.onReload, f.pathsIn(value)...)
		case "ExecReload":
			_, _, args := systemdconf.Command(value)
			r.onReload = append(r.onReload, f.pathsIn(strings.Join(args, " "))...)
		case "X-RestartOn", "EnvironmentFile", "LoadCredential", "LoadCredentialEncrypted":
			r.atStart = append(r.atStart, f.pathsIn(value)...)
		case "ExecStart":
			_, program, _ := systemdconf.Command(value)
			r.atStart = append(r.atStart, f.pathsIn(program)...)
			r.others = append(r.others, f.pathsIn(value)...)
		case "ExecStartPre", "ExecStartPost", "ExecCondition", "Environment", "WorkingDirectory", "BindPaths", "BindReadOnlyPaths",
			"StandardInput", "OpenFile", "Volume", "Mount", "PodmanArgs":
			r.others = append(r.others, f.pathsIn(value)...)
		case "ConfigurationDirectory":
			for dir := range strings.FieldsSeq(value) {
				r.others = append(r.others, f.pathsIn("/etc/"+dir)...)
			}
		}
	}
	r.others = f.withIndirect(slices.Concat(r.atStart, r.others))
	return r
}

// withIndirect adds the paths that the layers' files among some patterns name or link to.
func (f readerFinder) withIndirect(patterns []string) []string {
	const maxText = 256 << 10
	seen := map[string]bool{}
	for i := 0; i < len(patterns); i++ {
		for name := range f.written {
			top, isBelow := matchAbove(patterns[i], name)
			mayBeData := top != name && !within(name, "/etc")
			if !isBelow || mayBeData || seen[name] || isAccountFile(name) {
				continue
			}
			seen[name] = true
			e, _ := f.system.Lookup(name) // what cannot be read names nothing
			if e.Kind == change.Symlink {
				e.Data = []byte(linkTarget(name, e))
			}
			if len(e.Data) > maxText || bytes.ContainsRune(e.Data, 0) {
				continue
			}
			for line := range strings.Lines(string(e.Data)) {
				if !strings.HasPrefix(strings.TrimSpace(line), "#") {
					patterns = append(patterns, f.pathsIn(line)...)
				}
			}
		}
	}
	return patterns
}

// pathsIn returns the absolute paths in a text, resolved. Of SOURCE:TARGET it returns the source.
func (f readerFinder) pathsIn(text string) (patterns []string) {
	isSeparator := func(r rune) bool { return r <= ' ' || strings.ContainsRune("\"'`=,;()<>|&", r) }
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		parts := strings.Split(strings.TrimLeft(word, "-@+!"), ":")
		first := slices.IndexFunc(parts, path.IsAbs)
		if first < 0 {
			continue
		}
		// A link at the end is followed only if it is the image's, because a lookup would read a large file whole.
		name, isValid := Resolve(f.system, parts[first])
		if target, isLink := links()[name]; isLink && !within(name, "/etc") {
			name = linkTarget(name, change.NewSymlink(target))
		}
		if isValid && !isShared(name) {
			patterns = append(patterns, name)
		}
	}
	return patterns
}

// isShared reports whether a directory has the files of too many programs to say anything about a service that names it.
func isShared(dir string) bool {
	const shared = `/ /etc /etc/corebox /etc/systemd /etc/systemd/system /var /var/lib /var/lib/corebox /var/home /var/root /var/opt /var/opt/bin
		/var/usrlocal /var/usrlocal/bin /var/usrlocal/sbin /run /tmp /mnt /media`
	dir = strings.TrimSuffix(dir, "/*")
	return dir == "" || slices.Contains(strings.Fields(shared), dir) || path.Dir(dir) == "/var/home"
}

// addReaders follows the changes of the units themselves, so that no service starts twice.
func (a *activation) addReaders(changes []change.Change) {
	verbs := map[change.Verb][]string{}
	for _, c := range changes {
		for _, r := range c.Readers {
			if r.Verb != change.Wait && slices.Contains(a.start, r.Unit) { // it may run already
				r.Verb = change.Restart
			}
			if r.Verb == change.Start { // a repair removes a mask or a copy, and the unit is still there
				a.stop = slices.DeleteFunc(a.stop, func(unit string) bool { return unit == r.Unit })
			}
			if !slices.Contains(a.stop, r.Unit) {
				verbs[r.Verb] = append(verbs[r.Verb], r.Unit)
			}
		}
	}
	starts := func(unit string) bool { return slices.Contains(verbs[change.Start], unit) }
	a.rerun = append(a.rerun, verbs[change.Start]...)
	a.restart = slices.DeleteFunc(append(a.restart, verbs[change.Restart]...), starts)
	a.reloaded = slices.DeleteFunc(verbs[change.Reload], func(unit string) bool { return starts(unit) || slices.Contains(a.restart, unit) })
}
