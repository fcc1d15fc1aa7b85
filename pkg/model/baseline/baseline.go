// Package baseline says what is worse than before a change. Trials, rollouts, soaks and the health gate all use this rule, each
// with its own observations and its own stored form. The package does no I/O.
//
// What failed before is excused while it lasts. What was removed on purpose is not missed.
package baseline

import "slices"

// A State is what an observation says about one thing, such as a unit, a service, a health check or a connection.
type State int

// The states.
const (
	Unknown State = iota // nobody has looked, or could
	Works
	Fails   // also if it is missing
	Removed // it is not meant to run, because a config or an operator has said so
)

// Of returns Works or Fails.
func Of(works bool) State {
	if works {
		return Works
	}
	return Fails
}

// A Baseline has the states from before a change.
type Baseline[K comparable] struct {
	States map[K]State
	Others State // of all that States lacks
}

// Excusing returns a baseline in which all has to work, except for some things that have failed.
func Excusing[K comparable](failed ...K) Baseline[K] { return uniform(failed, Fails, Works) }

// Expecting returns a baseline in which only some things have to work.
func Expecting[K comparable](worked ...K) Baseline[K] { return uniform(worked, Works, Unknown) }

func uniform[K comparable](things []K, state, others State) Baseline[K] {
	b := Baseline[K]{States: map[K]State{}, Others: others}
	for _, thing := range things {
		b.States[thing] = state
	}
	return b
}

// Expects reports whether a thing has to work after the change, unless it is removed.
func (b Baseline[K]) Expects(thing K) bool {
	if before, isKnown := b.States[thing]; isKnown {
		return before == Works
	}
	return b.Others == Works
}

// IsWorse reports whether the present state of a thing counts against the change.
func (b Baseline[K]) IsWorse(thing K, now State) bool { return now == Fails && b.Expects(thing) }

// Lasting returns those of some failures that are still excused. One that has been seen to work or to go is new if it returns.
func Lasting[K comparable](failed []K, now func(K) State) []K {
	return slices.DeleteFunc(slices.Clone(failed), func(thing K) bool { return now(thing) == Works || now(thing) == Removed })
}
