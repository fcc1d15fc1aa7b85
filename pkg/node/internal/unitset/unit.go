package unitset

import (
	"cmp"
	"path"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// A Unit is one that systemd can load, or a template.
type Unit struct {
	Name string
	// IsOS says that the image has a unit of this name. The others are the user's.
	IsOS bool
	// IsGenerated says that it comes from a Quadlet file or fstab.
	IsGenerated bool
	// Text is that of its file and then its drop-ins.
	Text string
	// Files are those outside the image that define it, and OwnSettings what they say.
	Files       []string
	OwnSettings systemdconf.Settings

	settings  systemdconf.Settings
	pulls     []string // start with it
	requires  []string // it cannot start without them
	partOf    []string // it stops and restarts with them
	mounts    []string // of the user, that have its paths
	conflicts []string // its start stops them
	after     []string
	before    []string
	triggers  string // what a socket, a timer, a path or an automount starts
}

// Unit returns nil for a unit that is absent or masked, and for an alias.
func (s *Set) Unit(name string) *Unit {
	u, isKnown := s.units[name]
	if !isKnown {
		u = s.load(name)
		s.units[name] = u
	}
	return u
}

func (s *Set) load(name string) *Unit {
	f, exists := s.fragments[name]
	if !exists {
		f = s.fragments[templateOf(name)]
	}
	const maxName = 255 // which also ends templates that name ever longer instances
	if f.text == "" || s.resolve(name) != name || len(name) > maxName {
		return nil
	}
	u := &Unit{Name: name, IsOS: s.ofOS[name] || s.ofOS[templateOf(name)], IsGenerated: f.isGenerated}
	u.add(f.text, f.files...)
	names := s.namesOf(name)
	if !u.IsOS { // a drop-in for all services must not restart the whole OS
		names = append(names, sharedNames(name)...)
	}
	for _, file := range s.dropInsOf(names) {
		text, _ := s.tree.ReadFile(file) // systemd skips what it cannot read
		u.add(string(text), file)
	}
	s.addDependencies(u, names)
	return u
}

func (u *Unit) add(text string, files ...string) {
	settings := systemdconf.Parse([]byte(text))
	u.Text += text + "\n"
	u.settings = append(u.settings, settings...)
	if !strings.HasPrefix(files[0], imageDir+"/") {
		u.Files = append(u.Files, files...)
		u.OwnSettings = append(u.OwnSettings, settings...)
	}
}

// namesOf returns a unit's name and its aliases, each followed by its template.
func (s *Set) namesOf(name string) []string {
	names := []string{name, templateOf(name)}
	_, instance, _ := splitName(name)
	for alias := range s.aliases {
		alias = instantiate(alias, instance)
		if s.resolve(alias) == name {
			names = append(names, alias, templateOf(alias))
		}
	}
	slices.Sort(names[2:])
	return slices.Compact(names)
}

// dropInsOf returns the drop-ins for some names in the order in which they apply. Of those with one file name, a file
// outside the image wins, and then the one for the earlier name.
func (s *Set) dropInsOf(names []string) []string {
	files := map[string]string{}
	for _, name := range names {
		for _, file := range s.dropIns[name] {
			other := files[path.Base(file)]
			if path.Ext(file) == ".conf" && (other == "" || strings.HasPrefix(other, imageDir)) {
				files[path.Base(file)] = file
			}
		}
	}
	return lists.InKeyOrder(files)
}

// linked returns the units in the directories that a unit with some names has for some kinds of dependencies.
func (s *Set) linked(names []string, suffixes ...string) (units []string) {
	prefix, instance, _ := splitName(names[0])
	for _, name := range names {
		for _, suffix := range suffixes {
			for unit, l := range s.links[name+suffix] {
				if !l.isMask {
					units = append(units, s.resolve(instantiate(unit, cmp.Or(instance, prefix))))
				}
			}
		}
	}
	slices.Sort(units)
	return units
}

// words returns the values of some keys that take lists. An empty value resets no dependency.
func (u *Unit) words(keys ...string) (words []string) {
	for _, setting := range u.settings {
		if slices.Contains(keys, setting.Key) && (setting.Section == "Unit" || setting.Section == "Service") {
			words = append(words, strings.Fields(expand(setting.Value, u.Name))...)
		}
	}
	return words
}

func (s *Set) addDependencies(u *Unit, names []string) {
	if isTemplate(u.Name) {
		return
	}
	prefix, instance, _ := splitName(u.Name)
	named := func(keys ...string) []string {
		return lists.Map(u.words(keys...), func(word string) string { return s.resolve(instantiate(word, cmp.Or(instance, prefix))) })
	}
	required := slices.Concat(named("Requires", "BindsTo"), s.linked(names, ".requires"))
	u.requires = slices.Concat(required, named("Requisite"))
	u.pulls = slices.Concat(required, named("Wants", "Upholds", "Sockets"), s.linked(names, ".wants", ".upholds"))
	u.partOf, u.conflicts = named("PartOf", "StopPropagatedFrom"), named("Conflicts")
	for _, dir := range u.paths() {
		u.pulls = append(u.pulls, s.mountsOf(dir)...)
		u.mounts = append(u.mounts, s.mountsOf(s.tree.resolve(dir))...) // systemd does not see that /srv is /var/srv
	}
	u.after, u.before = slices.Concat(named("After"), u.mounts), named("Before")
	u.triggers = s.resolve(u.triggered())
}

// mountsOf returns the user's mount units at and above a path.
func (s *Set) mountsOf(dir string) (names []string) {
	for dir = path.Clean(dir); dir != "/"; dir = path.Dir(dir) {
		if name := systemd.UnitNamePathEscape(dir) + ".mount"; s.fragments[name].text != "" && !s.ofOS[name] {
			names = append(names, name)
		}
	}
	return names
}

func (u *Unit) triggered() string {
	prefix, _, kind := splitName(u.Name)
	stem := strings.TrimSuffix(u.Name, kind)
	var name string
	switch {
	case u.acceptsConnections():
		return prefix + "@.service"
	case kind == ".automount":
		return stem + ".mount"
	case kind == ".socket":
		name = u.settings.Last("Socket", "Service")
	case kind == ".timer":
		name = u.settings.Last("Timer", "Unit")
	case kind == ".path":
		name = u.settings.Last("Path", "Unit")
	default:
		return ""
	}
	return cmp.Or(expand(name, u.Name), stem+".service")
}

// leadsTo returns what a unit starts, at once or on demand. The unit may be nil.
func (u *Unit) leadsTo() []string {
	switch {
	case u == nil:
		return nil
	case u.triggers == "":
		return u.pulls
	}
	return append(slices.Clip(u.pulls), u.triggers)
}

// follows returns the units whose stop or restart concerns this one. The unit may be nil.
func (u *Unit) follows() []string {
	if u == nil {
		return nil
	}
	return slices.Concat(u.requires, u.partOf, u.mounts)
}

func (u *Unit) is(kinds ...string) bool { return slices.Contains(kinds, path.Ext(u.Name)) }

func (u *Unit) isSet(section, key string) bool {
	return slices.Contains([]string{"1", "yes", "y", "true", "t", "on"}, strings.ToLower(u.settings.Last(section, key)))
}

// acceptsConnections reports whether a socket starts an instance of its service for each connection.
func (u *Unit) acceptsConnections() bool { return u.isSet("Socket", "Accept") }

func (u *Unit) isOneshot() bool { return u.settings.Last("Service", "Type") == "oneshot" }

// endsByItself reports whether a service is inactive once it has done its work.
func (u *Unit) endsByItself() bool { return u.isOneshot() && !u.isSet("Service", "RemainAfterExit") }

// refusesRestart reports whether systemd would refuse to restart a unit.
func (u *Unit) refusesRestart() bool {
	return u.isSet("Unit", "RefuseManualStop") || u.isSet("Unit", "RefuseManualStart")
}

// differIn reports whether two units differ in those of their settings that count.
func differIn(a, b *Unit, counts func(systemdconf.Setting) bool) bool {
	significant := func(u *Unit) systemdconf.Settings {
		return slices.DeleteFunc(slices.Clone(u.settings), func(s systemdconf.Setting) bool { return !counts(s) })
	}
	return !slices.EqualFunc(significant(a), significant(b), func(x, y systemdconf.Setting) bool {
		return x.Section == y.Section && x.Key == y.Key && x.Value == y.Value
	})
}

// differ reports whether a running unit has to start again to become another. A reload of systemd gives it the rest.
func differ(before, after *Unit) bool {
	counts := func(s systemdconf.Setting) bool {
		if s.Section == "Unit" {
			isLabel := slices.Contains([]string{"Description", "Documentation", "SourcePath"}, s.Key)
			return !isLabel && !after.is(".mount", ".automount", ".swap")
		}
		return s.Section != "Install"
	}
	hasOtherMounts := !after.IsOS && !slices.Equal(before.mounts, after.mounts)
	return hasOtherMounts || before.Text != after.Text && differIn(before, after, counts)
}

// device returns what a mount unit mounts, by whichever of its links the unit names it.
func (s *Set) device(name string) string {
	what := devicePath(s.Unit(name).settings.Last("Mount", "What"))
	if !path.IsAbs(what) {
		return what
	}
	return s.tree.resolve(what)
}

// mayRemount reports whether a remount turns one mount into the other. It cannot change every option, and keeps one that is dropped.
func mayRemount(before, after *Unit) bool {
	isMore := func(s systemdconf.Setting) bool { return s.Section == "Mount" && s.Key != "Options" }
	if !after.is(".mount") || !slices.Equal(before.mounts, after.mounts) || differIn(before, after, isMore) {
		return false
	}
	old, next := before.mountOptions(), after.mountOptions()
	for key := range old {
		if _, stays := next[key]; !stays || key == "bind" || key == "rbind" {
			return false
		}
	}
	for key, option := range next {
		if option != old[key] && !slices.Contains(strings.Fields("ro noatime nodev noexec nosuid size nr_inodes"), key) {
			return false
		}
	}
	return true
}

// mountOptions returns the options that reach the kernel, by their names.
func (u *Unit) mountOptions() map[string]string {
	options := map[string]string{}
	for option := range strings.SplitSeq(u.settings.Last("Mount", "Options"), ",") {
		key, _, _ := strings.Cut(option, "=")
		if !strings.HasPrefix(key, "x-") && !slices.Contains([]string{"", "defaults", "rw", "auto", "noauto", "nofail", "_netdev"}, key) {
			options[key] = option
		}
	}
	return options
}

func (u *Unit) hasStopCommands() bool {
	return len(u.words("ExecStop", "ExecStopPre", "ExecStopPost")) > 0
}

// differInStop reports whether the stop commands of one unit might miss what the other has started.
func differInStop(before, after *Unit) bool {
	return differIn(before, after, func(s systemdconf.Setting) bool {
		return s.Section != "Unit" && s.Section != "Install" && !strings.HasPrefix(s.Key, "ExecStart")
	})
}
