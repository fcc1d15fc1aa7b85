package unitset

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/change"
)

// A State is what systemd says about a unit before a switch.
type State int

// The states. A unit is Unknown between two of the others too, and then gets the steps for both.
const (
	Unknown State = iota
	Inactive
	Failed
	Starting // a service with Type=oneshot is so for as long as it runs
	Active
)

func (s State) runs() bool   { return s == Starting || s == Active }
func (s State) mayRun() bool { return s != Inactive && s != Failed }

// A Transition is all that decides the steps of a switch.
type Transition struct {
	Before, After *Set
	// States has what systemd says about the units that Concerned names.
	States map[string]State
	// Readers are the services that read a changed file, by name or by Pattern.
	Readers []change.Reader
	// Recreated are the services whose volume or network is deleted, for them to create it again.
	Recreated []string
	// Needed are the units without which the switch itself would end.
	Needed []string
	// Unfinished is what an earlier switch has left.
	Unfinished Unfinished
}

// Unfinished is stored for as long as a switch lasts. If that is interrupted, the next switch takes it up, whichever files
// are in place by then.
type Unfinished struct {
	Changed []string `json:"changed,omitempty"` // may be stopped, or run as their files no longer say
	Ran     []string `json:"ran,omitempty"`     // are to run, even if a boot would not start them
}

// unit returns a unit as it will be, or as it was if it goes away, or nil.
func (t Transition) unit(name string) *Unit { return cmp.Or(t.After.Unit(name), t.Before.Unit(name)) }

// names returns those of both sets, and the instances that systemd has.
func (t Transition) names() []string {
	names := slices.Concat(t.Before.Names(), t.After.Names(), slices.Collect(maps.Keys(t.States)), t.Unfinished.Changed, t.Unfinished.Ran)
	for _, r := range t.Readers {
		if !strings.Contains(r.Unit, "*") { // an instance that was started by hand
			names = append(names, r.Unit)
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return t.unit(name) == nil })
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// reads reports whether a unit is to be told of a file in one of some ways.
func (t Transition) reads(name string, verbs ...change.Verb) bool {
	return slices.ContainsFunc(t.Readers, func(r change.Reader) bool {
		return slices.Contains(verbs, r.Verb) && (r.Unit == name || r.Unit == Pattern(templateOf(name)))
	})
}

// isChanged reports whether a unit exists afterwards, and would not start as it did before.
func (t Transition) isChanged(name string) bool {
	before, after := t.Before.Unit(name), t.After.Unit(name)
	switch {
	case after == nil:
		return false
	case before == nil, slices.Contains(t.Unfinished.Changed, name), slices.Contains(t.Recreated, name):
		return true
	}
	return t.reads(name, change.Restart, change.Start) || differ(before, after)
}

// isSwitched reports whether a unit itself is enabled or disabled, masked or unmasked.
func (t Transition) isSwitched(name string) bool {
	existsOnce := (t.Before.Unit(name) == nil) != (t.After.Unit(name) == nil)
	return existsOnce || t.Before.guarded[name] != t.After.guarded[name] || !slices.Equal(t.Before.EnabledBy(name), t.After.EnabledBy(name))
}

// dependents returns, for each unit, those that follow it before or after the change.
func (t Transition) dependents(names []string) map[string][]string {
	dependents := map[string][]string{}
	for _, name := range names {
		for _, other := range slices.Concat(t.Before.Unit(name).follows(), t.After.Unit(name).follows()) {
			dependents[other] = append(dependents[other], name)
		}
	}
	return dependents
}

// triggers returns, for each unit, those that start it on demand after the change.
func (t Transition) triggers(names []string) map[string][]string {
	triggers := map[string][]string{}
	for _, name := range names {
		if u := t.After.Unit(name); u != nil && u.triggers != "" {
			triggers[u.triggers] = append(triggers[u.triggers], name)
		}
	}
	return triggers
}

// Concerned returns the names and patterns of the units whose states Switch needs. There are none if no unit is affected.
// They are the user's units, and those of the OS that have to do with the change.
func (t Transition) Concerned() []string {
	names := t.names()
	affected := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !t.isChanged(name) && !t.isSwitched(name) && !t.reads(name, change.Reload) && !slices.Contains(t.Unfinished.Ran, name)
	})
	if len(affected) == 0 {
		return nil
	}
	dependents, triggers := t.dependents(names), t.triggers(names)
	related := closure(affected, func(name string) []string {
		u := t.unit(name)
		if u == nil || u.IsOS && u.is(".target") {
			return nil
		}
		next := slices.Concat(dependents[name], triggers[name], []string{u.triggers})
		if old := t.Before.Unit(name); old != nil {
			next = slices.Concat(next, []string{old.triggers}, old.conflicts)
		}
		return next
	})
	var concerned []string
	for _, name := range names {
		u := t.unit(name)
		pullsAffected := slices.ContainsFunc(slices.Concat(t.Before.pulls(name), t.After.pulls(name)), func(other string) bool {
			return slices.Contains(affected, other)
		})
		if !u.IsOS || path.Ext(name) != ".target" && (related[name] || pullsAffected) {
			concerned = append(concerned, Pattern(name))
		}
	}
	return concerned
}
