package plan

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

const networkDir = "/etc/systemd/network"

// configuredBy returns the file that a drop-in belongs to, or else the name itself.
func configuredBy(name string) string {
	if main, isDropIn := strings.CutSuffix(path.Dir(name), ".d"); isDropIn && path.Ext(name) == ".conf" {
		return main
	}
	return name
}

// readerOf returns which of systemd's programs reads a file, or "".
func readerOf(name string) systemdconf.Program {
	main := configuredBy(name)
	dir, suffix := path.Dir(main), path.Ext(main)
	const unitSuffixes = ".service .socket .target .mount .automount .swap .timer .path .slice"
	switch {
	case dir+"/" == unitDir && slices.Contains(strings.Fields(unitSuffixes), suffix):
		return systemdconf.Manager
	case dir == networkDir && suffix == ".network", dir == networkDir && suffix == ".netdev":
		return systemdconf.Networkd
	case dir == networkDir && suffix == ".link":
		return systemdconf.Udevd
	case main == "/etc/systemd/journald.conf":
		return systemdconf.Journald
	case main == "/etc/systemd/timesyncd.conf":
		return systemdconf.Timesyncd
	}
	return ""
}

// lintSystemd checks the files that systemd's programs read: each line, and then each unit and
// network together with its drop-ins.
func (p *planner) lintSystemd() {
	written := map[string][]string{} // by the file that they configure
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		if readerOf(name) != "" && p.wanted[name].Kind == change.File {
			p.lintSettings(name)
			written[configuredBy(name)] = append(written[configuredBy(name)], name)
		}
	}
	for main, files := range written {
		isUnfetched := func(name string) bool { return len(p.wanted[name].Data) == 0 }
		if p.config.Partial || slices.ContainsFunc(files, isUnfetched) {
			continue
		}
		switch at := p.origin[files[0]]; readerOf(main) {
		case systemdconf.Manager:
			p.lintWholeUnit(at, path.Base(main), written)
		case systemdconf.Networkd, systemdconf.Udevd:
			p.lintWholeNetwork(at, main, files)
		}
	}
}

func (p *planner) settingsOf(at position, files ...string) systemdconf.Settings {
	return lists.FlatMap(files, func(name string) []systemdconf.Setting { return systemdconf.Parse(p.lookup(at, name).Data) })
}

func (p *planner) lintSettings(name string) {
	at, program := p.origin[name], readerOf(name)
	if p.FailedAt(at) {
		return
	}
	var sections []string
	if program == systemdconf.Manager {
		sections = systemdconf.SectionsOf(configuredBy(name))
	}
	for _, problem := range systemdconf.Check(program, p.settingsOf(at, name), sections) {
		p.Warnf(at, "%s:%d: %s", path.Base(name), problem.Line, problem.Text)
	}
	user := map[systemdconf.Program]string{systemdconf.Networkd: "systemd-network", systemdconf.Timesyncd: "systemd-timesync"}[program]
	if user != "" && !p.permits(user, p.wanted[name], mayRead) {
		p.Warnf(at, "%s cannot read %s; give it mode 0644 or, if it has a secret, mode 0640 and the group %s", program, name, user)
	}
}

func (p *planner) lintWholeNetwork(at position, main string, files []string) {
	if files[0] != main { // the drop-ins of a file that the config does not write
		return
	}
	all := p.settingsOf(at, files...)
	isDevice := path.Ext(main) == ".netdev"
	incomplete := all.Last("NetDev", "Name") == "" || all.Last("NetDev", "Kind") == ""
	switch {
	case isDevice && incomplete:
		p.Warnf(at, "%s has no effect without Name= and Kind= in [NetDev]", path.Base(main))
	case !isDevice && len(all) > 0 && !all.Has("Match"):
		p.Warnf(at, "%s has no effect without a [Match] section that names a card", path.Base(main))
	}
}

// lintWholeUnit checks a unit that will be started. written has the config's files for each unit.
func (p *planner) lintWholeUnit(at position, name string, written map[string][]string) {
	actual := p.canonical(at, name)
	file := p.findUnit(at, actual)
	isGenerated := file == "" || strings.HasPrefix(file, quadletDir)
	if isGenerated || p.FailedAt(at) || !p.isStarted(actual, file) {
		return
	}
	all := p.settingsOf(at, file)
	if len(all) == 0 { // masked, or one of Debian's, which are empty in the model of the image
		return
	}
	dropIns := lists.FlatMap(slices.Compact([]string{name, actual, template(actual)}), func(owner string) []string { return written[unitDir+owner] })
	dropIns = slices.DeleteFunc(dropIns, func(dropIn string) bool { return configuredBy(dropIn) == dropIn })
	slices.SortFunc(dropIns, func(a, b string) int { return strings.Compare(path.Base(a), path.Base(b)) })
	all = append(all, p.settingsOf(at, dropIns...)...)

	if reason := systemdconf.Unloadable(actual, all); reason != "" {
		p.Warnf(at, "systemd will not load %s: %s", name, reason)
	}
	if early := systemdconf.Cycle(actual, all); early != "" {
		p.Warnf(at, "%s has an ordering cycle: a service starts after %s unless it has DefaultDependencies=no", name, early)
	}
	p.lintTriggered(at, actual, all)
	if !strings.HasPrefix(file, imageUnitDir) {
		p.lintServicePaths(at, all)
		p.lintContainerService(at, all)
	}
}

// isStarted reports whether a unit is the image's, or whether the config starts it at boot or by a trigger.
func (p *planner) isStarted(name, file string) bool {
	stem := strings.TrimSuffix(name, path.Ext(name))
	if strings.HasPrefix(file, imageUnitDir) || p.record.Enabled[name] {
		return true
	}
	isTriggered := slices.ContainsFunc([]string{".timer", ".socket", ".path", ".automount"}, func(kind string) bool { return p.record.Enabled[stem+kind] })
	_, isLinked := p.origin[unitDir+"multi-user.target.wants/"+name]
	return isTriggered || isLinked
}

// lintTriggered warns of a timer or a path unit that has nothing to start.
func (p *planner) lintTriggered(at position, name string, all systemdconf.Settings) {
	suffix := path.Ext(name)
	if suffix != ".timer" && suffix != ".path" {
		return
	}
	target := all.Last("Timer", "Unit") + all.Last("Path", "Unit")
	target = cmp.Or(target, strings.TrimSuffix(name, suffix)+".service")
	if !strings.Contains(target, "%") && !p.hasUnit(at, target) {
		p.Warnf(at, "%s will not start: there is no unit %s", name, target)
	}
}
