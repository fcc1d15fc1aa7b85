package unitset

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// steps turns the decisions into lists.
func (s *switcher) steps() Steps {
	steps := Steps{Deferred: slices.Compact(slices.Sorted(slices.Values(s.deferred))), Refusals: s.refusals}
	ordered := s.inStartOrder()
	watched, restarting := group{}, group{}
	for _, name := range ordered {
		u, starts := s.unit(name), s.starts(name)
		switch {
		case s.gone[name]:
			steps.Gone = append(steps.Gone, name)
		case s.halted[name]:
		case s.restarted[name]:
			steps.Restart = append(steps.Restart, name)
			maps.Copy(restarting, s.restartedWith(name))
		case s.reloaded[name], s.reads(name, change.Reload) && s.States[name].mayRun():
			steps.Reload = append(steps.Reload, name)
			watched[name] = true
		}
		switch {
		case starts && (u.is(".socket") || u.is(".mount") && s.isAwaited(name)):
			steps.StartFirst = append(steps.StartFirst, name)
		case starts:
			steps.Start = append(steps.Start, name)
		}
		mayBeUnmounted := u.is(".mount") && !starts
		watched[name] = watched[name] || starts || s.changed[name] && !mayBeUnmounted && !s.isRunningJob(name)
	}
	// A client of a socket that is back may start the service, after which systemd would refuse its new sockets.
	slices.SortStableFunc(steps.StartFirst, firstIf(func(name string) bool { return !s.unit(name).is(".socket") || !s.States[name].runs() }))
	steps.Stop, steps.StopLate = s.stops(ordered)
	steps.BeforeStop = s.calledByStops(steps.StopLate)
	steps.BeforeRestart = s.calledByStops(slices.Sorted(maps.Keys(restarting)))
	maps.Copy(watched, restarting)
	for _, name := range s.names {
		if watched[name] && !s.gone[name] && !s.unit(name).is(".target", ".slice") {
			steps.Watched = append(steps.Watched, name)
		}
	}
	steps.NeedsReload = len(s.Unfinished.Changed) > 0 || slices.ContainsFunc(s.names, s.isRedefined)
	steps.Unfinished = s.unfinished(steps)
	return steps
}

// calledByStops returns the services that the stop commands of some units may start through a socket.
func (s *switcher) calledByStops(names []string) (called []OnDemand) {
	for _, service := range slices.Sorted(maps.Keys(s.triggers)) {
		mayCall := func(name string) bool {
			hasStopCommands := func(u *Unit) bool { return u != nil && u.hasStopCommands() }
			runsCommands := hasStopCommands(s.Before.Unit(name)) || hasStopCommands(s.After.Unit(name))
			return s.States[name].mayRun() && runsCommands && s.comesAfter(name, service)
		}
		if !slices.ContainsFunc(names, mayCall) {
			continue
		}
		for _, trigger := range s.triggers[service] {
			if s.unit(trigger).is(".socket") {
				called = append(called, OnDemand{Service: service, Socket: trigger})
			}
		}
	}
	return called
}

// isRedefined reports whether systemd has to load a unit again.
func (s *switcher) isRedefined(name string) bool {
	return s.isSwitched(name) || s.Before.Unit(name).Text != s.After.Unit(name).Text
}

// isAwaited reports whether a mount has the paths of a unit that starts too.
func (s *switcher) isAwaited(mount string) bool {
	return slices.ContainsFunc(s.dependents[mount], func(name string) bool { return !s.unit(name).IsOS && s.starts(name) })
}

// stops takes the units in the order of their start.
func (s *switcher) stops(ordered []string) (early, late []string) {
	ordered = slices.Clone(ordered)
	slices.Reverse(ordered)
	slices.SortStableFunc(ordered, firstIf(func(name string) bool { return s.unit(name).is(".socket", ".timer", ".path") }))
	for _, name := range ordered {
		if !s.gone[name] && !s.halted[name] {
			continue
		}
		// A daemon of the OS is back sooner if it stops late, and the other units may need it for their stop.
		if s.States[name].mayRun() && s.Before.Unit(name) != nil && (s.gone[name] || !s.unit(name).IsOS) {
			early = append(early, name)
		}
		if isAliasNow := s.After.resolve(name) != name; !isAliasNow {
			late = append(late, name)
		}
	}
	return early, late
}

func (s *switcher) unfinished(steps Steps) (u Unfinished) {
	starts := slices.Concat(steps.StartFirst, steps.Start)
	for _, name := range s.names {
		isStarted := slices.Contains(starts, name)
		if s.gone[name] || s.restarted[name] || s.halted[name] || isStarted || slices.Contains(steps.Reload, name) {
			u.Changed = append(u.Changed, name)
		}
		if isStarted && (s.States[name].runs() || slices.Contains(s.Unfinished.Ran, name)) {
			u.Ran = append(u.Ran, name)
		}
	}
	return u
}

// firstIf returns the comparison that sorts the names with a property before the others.
func firstIf(has func(name string) bool) func(a, b string) int {
	rank := func(name string) int {
		if has(name) {
			return 0
		}
		return 1
	}
	return func(a, b string) int { return rank(a) - rank(b) }
}

// comesAfter reports whether one unit is ordered after another, before or after the change.
func (s *switcher) comesAfter(name, other string) bool {
	for _, set := range []*Set{s.Before, s.After} {
		if u := set.Unit(name); u != nil && slices.Contains(u.after, other) {
			return true
		}
		if u := set.Unit(other); u != nil && slices.Contains(u.before, name) {
			return true
		}
	}
	return false
}

// inStartOrder sorts the concerned units. systemctl queues one job after the other, and systemd orders only those that it has.
func (s *switcher) inStartOrder() (ordered []string) {
	seen := group{}
	var visit func(name string)
	visit = func(name string) {
		seen[name] = true
		for _, other := range s.names {
			if !seen[other] && s.comesAfter(name, other) {
				visit(other)
			}
		}
		ordered = append(ordered, name)
	}
	for _, name := range s.names {
		if !seen[name] {
			visit(name)
		}
	}
	return ordered
}
