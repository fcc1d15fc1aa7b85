package unitset

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	systemd "github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// Steps take a running node from one set of units to another. Each list is in the order in which to queue its jobs.
//
// A stop must NOT propagate: the lists have the dependents that are to stop. A unit with RequiredBy=sysinit.target would
// otherwise take the whole node along.
type Steps struct {
	// Stop comes BEFORE the files change, while the units still have all that their stop commands need.
	Stop []string
	// NeedsReload says that systemd has to reload once the files have changed.
	NeedsReload bool
	// StopLate comes AFTER systemd's reload. It has the daemons of the OS, and Stop again, because until the reload any job
	// could pull those in.
	StopLate []string
	// StartFirst must have started before the lists below it: sockets, and the mounts that other units use.
	StartFirst []string
	// Restart and Reload concern only a unit that runs.
	Restart, Reload []string
	Start           []string
	// BeforeStop and BeforeRestart must run before those lists are queued, if their sockets listen. systemd delays the start of a
	// service until the units that are ordered after it have stopped, so a stop command that calls it would wait for itself.
	BeforeStop, BeforeRestart []OnDemand

	// Gone are the units that are not to run afterwards, also those that have stopped or failed already.
	Gone []string
	// Watched are the units that show whether the change works.
	Watched []string
	// Deferred says what takes effect only later, and Refusals why the change must not be made, in sentences.
	Deferred, Refusals []string
	// Unfinished is what to store until all steps are done.
	Unfinished Unfinished
}

// OnDemand is a service, and a socket that starts it.
type OnDemand struct{ Service, Socket string }

// A switcher decides in this order: what is gone, what stops to start again, what restarts, and what starts.
type switcher struct {
	Transition
	names                   []string // of the concerned units, without templates
	dependents, triggers    map[string][]string
	wanted, wasWanted       group
	reachable, wasReachable group

	changed, gone, halted, restarted, reloaded group
	deferred, refusals                         []string
}

// Switch returns the steps after which a node runs what it would run after a boot. It leaves alone what the change does
// not concern, such as a unit that somebody has started or stopped by hand.
func Switch(t Transition) Steps {
	concerned := t.Concerned()
	if len(concerned) == 0 {
		return Steps{}
	}
	s := newSwitcher(t, concerned)
	s.checkReferences()
	s.findGone()
	for _, name := range s.names {
		if s.isChanged(name) && !s.gone[name] {
			s.changed[name] = true
			s.renew(name)
		}
	}
	for _, name := range s.names {
		s.rebind(name)
		s.checkCover(name)
	}
	return s.steps()
}

func newSwitcher(t Transition, concerned []string) *switcher {
	all := t.names()
	s := &switcher{
		Transition: t, dependents: t.dependents(all), triggers: t.triggers(all), reachable: t.After.reachable(), wasReachable: t.Before.reachable(),
		changed: group{}, gone: group{}, halted: group{}, restarted: group{}, reloaded: group{},
	}
	s.names = lists.Filter(all, func(name string) bool {
		return !isTemplate(name) && (slices.Contains(concerned, name) || slices.Contains(concerned, Pattern(templateOf(name))))
	})
	s.wanted, s.wasWanted = s.wantedIn(t.After, s.reachable), s.wantedIn(t.Before, s.wasReachable)
	return s
}

// wantedIn returns the units that a boot starts, and those that go with a daemon which has been started on demand.
func (s *switcher) wantedIn(set *Set, reachable group) group {
	roots := set.bootTargets()
	for _, name := range s.names {
		if s.States[name] == Active && reachable[name] && !s.isTimed(name) {
			roots = append(roots, set.pulls(name)...)
		}
	}
	return closure(roots, set.pulls)
}

// isTimed reports whether a timer or a path starts a service that does not run for good, before or after the change.
func (s *switcher) isTimed(name string) bool { return s.Before.IsTimed(name) || s.After.IsTimed(name) }

// isJob reports whether a service does one piece of work when something asks for it, or serves one connection.
func (s *switcher) isJob(name string) bool {
	u := s.unit(name)
	servesConnection := templateOf(name) != name && len(s.triggers[templateOf(name)]) > 0
	isAtBoot := s.wanted[name] || s.wasWanted[name]
	if u.isOneshot() {
		return s.States[name] != Active && (s.isTimed(name) || !isAtBoot && u.endsByItself())
	}
	return servesConnection || s.isTimed(name) && !isAtBoot
}

func (s *switcher) isRunningJob(name string) bool { return s.States[name].runs() && s.isJob(name) }

// isNeeded reports whether a stop of a unit would end the switch.
func (s *switcher) isNeeded(name string) bool {
	return slices.Contains(s.Needed, name) && s.unit(name).settings.Last("Service", "KillMode") != "process"
}

// obstacle says why a unit cannot be stopped while the node runs, or returns "".
func (s *switcher) obstacle(name string) string {
	u := s.unit(name)
	switch {
	case s.isNeeded(name):
		return "this change needs it"
	case u.is(".slice"):
		return "a stop would end all units in it"
	case u.IsOS && u.is(".target", ".mount", ".automount", ".swap"), u.is(".mount", ".automount") && isMountOfOS(name):
		return "the OS uses it"
	case s.After.Unit(name) != nil && u.refusesRestart():
		return "it refuses a manual stop or start"
	}
	return ""
}

// isMountOfOS reports whether a mount has data of the OS's daemons, or the home directories with their SSH keys.
func isMountOfOS(name string) bool {
	const used = "/var/lib/corebox /var/lib/boxd /var/lib/docker /var/lib/kvd /var/lib/kubelet /var/log/journal /var/home/core /var/root /etc/ssh"
	stem := name[:strings.LastIndexByte(name, '.')] + "-"
	return slices.ContainsFunc(strings.Fields(used), func(dir string) bool { return strings.HasPrefix(systemd.UnitNamePathEscape(dir)+"-", stem) })
}

// mayStop reports whether a unit may be stopped for a change of its own, and otherwise notes why not.
func (s *switcher) mayStop(name string) bool {
	obstacle := s.obstacle(name)
	if obstacle != "" && s.States[name].runs() && !s.unit(name).is(".slice", ".target") && !s.isJob(name) {
		s.deferred = append(s.deferred, fmt.Sprintf("%s stays as it is until the next boot, because %s", name, obstacle))
	}
	return obstacle == ""
}

// mayFollow reports whether a dependent may be stopped with a unit. The user's units never stop those of the OS.
func (s *switcher) mayFollow(dependent, name string) bool {
	isAbove := s.unit(dependent).IsOS && !s.unit(name).IsOS
	return !isAbove && s.obstacle(dependent) == "" && !s.isRunningJob(dependent)
}

// checkReferences refuses to remove a Quadlet file that one which stays still names. Its service would vanish unasked.
func (s *switcher) checkReferences() {
	for _, file := range slices.Sorted(maps.Keys(s.After.lacks)) {
		if s.Before.generatesFrom(file) {
			s.refusals = append(s.refusals, fmt.Sprintf("%s needs %s, which would be gone; change or remove that file first", file, s.After.lacks[file]))
		}
	}
}

// findGone finds the units that are removed or masked, those that nothing starts any more, and those that depend on them.
func (s *switcher) findGone() {
	staying := lists.Filter(s.names, func(name string) bool {
		return s.After.Unit(name) != nil && !s.isAbandoned(name) && s.States[name].runs()
	})
	inUse := closure(staying, s.After.pulls)
	for _, name := range s.names {
		isGone := s.After.Unit(name) == nil || s.losesService(name, s.Before, s.After) || s.isAbandoned(name) && !inUse[name]
		switch {
		case !isGone:
		case s.isNeeded(name) && !s.isJob(name) && s.States[name].runs():
			s.refusals = append(s.refusals, fmt.Sprintf("it would stop %s, without which it cannot finish", name))
		case s.mayStop(name):
			s.drop(name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.gone)) {
		if s.States[name].mayRun() {
			s.haltDependents(name)
		}
	}
}

// losesService reports whether a socket, a timer or a path has the unit that it starts in one set, and not in the other.
// systemd refuses to start it without that unit.
func (s *switcher) losesService(name string, from, to *Set) bool {
	u := s.unit(name)
	return u.triggers != "" && !u.acceptsConnections() && from.Unit(u.triggers) != nil && to.Unit(u.triggers) == nil
}

// isAbandoned reports whether what has started a unit no longer does.
func (s *switcher) isAbandoned(name string) bool {
	hasLostStart := s.wasWanted[name] && !s.wanted[name] || s.wasReachable[name] && !s.reachable[name]
	if !hasLostStart || s.After.guarded[name] || s.isRunningJob(name) {
		return false
	}
	// A daemon of the OS outlives a unit that has required it, unless its socket is disabled too.
	return !s.unit(name).IsOS || s.isSwitched(name) || len(s.triggers[name]) > 0 && !s.reachable[name]
}

// drop marks a unit as gone, with the dependents that a boot would not start without it.
func (s *switcher) drop(name string) {
	s.gone[name] = true
	for _, dependent := range s.dependents[name] {
		u := s.After.Unit(dependent)
		if u == nil || s.gone[dependent] || !s.mayFollow(dependent, name) {
			continue
		}
		// A changed unit that cannot start is started all the same, so that it fails a trial.
		cannotStart := slices.Contains(u.requires, name) && !s.isChanged(dependent)
		if cannotStart || slices.Contains(u.partOf, name) && !s.reachable[dependent] {
			s.drop(dependent)
		}
	}
}

// halt stops a unit in order to start it again, with its dependents.
func (s *switcher) halt(name string) {
	if !s.halted[name] && !s.gone[name] {
		s.halted[name] = true
		s.haltDependents(name)
	}
}

func (s *switcher) haltDependents(name string) {
	for _, dependent := range s.dependents[name] {
		if s.States[dependent].mayRun() && s.mayFollow(dependent, name) && slices.Contains(s.names, dependent) {
			s.halt(dependent)
		}
	}
}

// renew decides how a changed unit gets its new definition.
func (s *switcher) renew(name string) {
	before, after := s.Before.Unit(name), s.After.Unit(name)
	isMount := after.is(".mount", ".automount", ".swap")
	switch {
	case slices.Contains(s.Recreated, name):
		s.halt(name)
	case !s.States[name].mayRun() && after.isOneshot() && !after.IsOS: // such as a build, which runs when its dependents start
		s.haltDependents(name)
	case !s.States[name].mayRun(), s.isRunningJob(name):
	case after.is(".target", ".slice"): // systemd's reload is all that they need
	case isMount && (before == nil || !differ(before, after)):
	case isMount && mayRemount(before, after):
		s.reloaded[name] = true
	case isMount && s.States[name].runs() && s.obstacle(name) != "" && s.Before.device(name) != s.After.device(name):
		s.refusals = append(s.refusals, fmt.Sprintf("%s cannot get another device, because %s; stop the services that use it, and unmount it first", name, s.obstacle(name)))
	case !s.mayStop(name):
	case isMount, after.is(".socket") && !after.acceptsConnections():
		s.halt(name)
	case s.needsOldFiles(name), s.restartGoesTooFar(name), s.awaitsNewUnit(name), s.mayHandOver(name):
		s.halt(name)
	default:
		s.restarted[name] = true
	}
}

// needsOldFiles reports whether a restart might leave something behind, as a container does whose name has changed.
func (s *switcher) needsOldFiles(name string) bool {
	before := s.Before.Unit(name)
	if before == nil || before.IsOS || !before.hasStopCommands() {
		return false
	}
	stopMayReadFile := !before.IsGenerated && s.reads(name, change.Restart, change.Start) // as `docker compose down` does
	return stopMayReadFile || differInStop(before, s.After.Unit(name))
}

// restartedWith returns a unit and those to which systemd propagates its restart.
func (s *switcher) restartedWith(name string) group {
	return closure([]string{name}, func(other string) []string {
		return slices.DeleteFunc(slices.Clone(s.dependents[other]), func(dependent string) bool { return !s.States[dependent].mayRun() })
	})
}

// restartGoesTooFar reports whether systemd would restart a dependent that must be left alone.
func (s *switcher) restartGoesTooFar(name string) bool {
	isOS := s.unit(name).IsOS
	for dependent := range s.restartedWith(name) {
		isHarmless := isOS && s.unit(dependent).IsOS // the image's units are written for that
		if dependent != name && !isHarmless && !s.mayFollow(dependent, name) {
			return true
		}
	}
	return false
}

// awaitsNewUnit reports whether a unit is ordered after one that only a later step starts.
func (s *switcher) awaitsNewUnit(name string) bool {
	u := s.After.Unit(name)
	return !u.IsOS && slices.ContainsFunc(s.names, func(other string) bool {
		return s.wanted[other] && !s.wasWanted[other] && !s.unit(other).IsOS && s.comesAfter(name, other) && !slices.Contains(u.pulls, other)
	})
}

// mayHandOver reports whether another changed unit might take a port or a name that a service has now. systemd runs their
// jobs side by side, so the other would find it in use.
func (s *switcher) mayHandOver(name string) bool {
	listens := func(u *Unit) bool { return u != nil && !u.IsOS && u.is(".service", ".socket") && !u.isOneshot() }
	return s.States[name].runs() && listens(s.Before.Unit(name)) && slices.ContainsFunc(s.names, func(other string) bool {
		willRun := (s.wanted[other] || s.States[other].runs()) && !s.isJob(other)
		return templateOf(other) != templateOf(name) && listens(s.After.Unit(other)) && willRun && s.isChanged(other)
	})
}

// checkCover refuses to mount a disk over the data of a daemon of the OS that runs. It would go on writing to its hidden files.
func (s *switcher) checkCover(name string) {
	if !s.unit(name).is(".mount") || !isMountOfOS(name) || s.States[name].mayRun() || !s.starts(name) {
		return
	}
	for _, dependent := range s.dependents[name] {
		if u := s.unit(dependent); u.IsOS && u.is(".service") && !u.isOneshot() && s.States[dependent].runs() {
			s.refusals = append(s.refusals, fmt.Sprintf("%s would hide the data of %s, which runs; stop that service first, and copy its data to the disk", name, dependent))
			return
		}
	}
}

// rebind halts the service of a socket that starts or stops. A service keeps the sockets with which it was started, and
// systemd starts no socket whose service runs.
func (s *switcher) rebind(name string) {
	if !s.unit(name).is(".socket") {
		return
	}
	if old := s.Before.Unit(name); old != nil && (s.gone[name] || s.halted[name]) && s.States[name].mayRun() {
		s.haltService(old.triggers)
	}
	if !s.starts(name) {
		return
	}
	service := s.unit(name).triggers
	if !s.haltService(service) {
		return
	}
	for _, trigger := range s.triggers[service] { // which would start the service too early
		if trigger != name && s.States[trigger].mayRun() && s.obstacle(trigger) == "" {
			s.halt(trigger)
		}
	}
}

// haltService also halts a service that is inactive, because a client may start it at any moment.
func (s *switcher) haltService(name string) bool {
	if isTemplate(name) || s.After.Unit(name) == nil || !s.mayStop(name) {
		return false
	}
	s.halt(name)
	return true
}

// starts reports whether a unit needs a start job.
func (s *switcher) starts(name string) bool {
	u, state := s.After.Unit(name), s.States[name]
	switch {
	case u == nil, s.gone[name], u.isSet("Unit", "RefuseManualStart"), u.IsOS && u.is(".target"):
		return false
	case state.runs():
		return s.halted[name] || s.changed[name] && u.is(".target") // which may want more units now
	case slices.Contains(s.Unfinished.Ran, name), s.reads(name, change.Start):
		return true
	case state == Failed && s.changed[name] && !s.isJob(name): // the change may be its repair
		return true
	case !s.wanted[name], s.isDisplaced(name, s.After, s.wanted):
		return false
	case s.isDisplaced(name, s.Before, s.wasWanted), s.losesService(name, s.After, s.Before):
		return true
	case u.IsOS:
		return s.isSwitched(name) || s.halted[name] && state == Unknown || slices.Contains(s.Unfinished.Changed, name)
	case s.changed[name], !s.wasWanted[name], s.Before.guarded[name] && !s.After.guarded[name]:
		return true
	}
	return !u.endsByItself() && (s.halted[name] || s.requiresChanged(name))
}

// isDisplaced reports whether a boot starts a unit of the user that conflicts with this one, as another time daemon does.
func (s *switcher) isDisplaced(name string, set *Set, wanted group) bool {
	return slices.ContainsFunc(s.names, func(other string) bool {
		u := set.Unit(other)
		return u != nil && !u.IsOS && wanted[other] && slices.Contains(u.conflicts, name)
	})
}

// requiresChanged reports whether a unit may have been kept from starting by one that is changed now.
func (s *switcher) requiresChanged(name string) bool {
	for other := range closure([]string{name}, func(other string) []string { return s.After.Unit(other).follows() }) {
		if s.changed[other] {
			return true
		}
	}
	return false
}
