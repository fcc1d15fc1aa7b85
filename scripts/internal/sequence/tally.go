package sequence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Outcome is embedded in a World, whose Do uses it to say what became of a step. A step counts as
// a success unless Do calls Refused or Skipped. Only the goroutine of Do may call the methods.
type Outcome struct {
	result result
	parts  []part
}

type result int

const (
	succeeded result = iota
	refused
	skipped
)

type part struct {
	kind   string
	result result
}

// Refused notes that the product has declined the step, as the oracle allows it to. A step whose
// purpose is to be declined has succeeded instead.
func (o *Outcome) Refused() { o.result = refused }

// Skipped notes that the step was not possible, or had no effect.
func (o *Outcome) Skipped() { o.result = skipped }

// Count counts one of several commands of a step. They are then reported in place of the step.
func (o *Outcome) Count(kind string, accepted bool) {
	p := part{kind, refused}
	if accepted {
		p.result = succeeded
	}
	o.parts = append(o.parts, p)
}

func (o *Outcome) take() Outcome {
	taken := *o
	*o = Outcome{}
	return taken
}

// Classifier is a World in which a step's kind is not its first word.
type Classifier interface {
	Kind(step string) string
}

// Lister is a World that names its kinds of steps, so that one that is never chosen is noticed too.
type Lister interface {
	Kinds() []string
}

// A run is long from longTime or longSteps on. For one kind of step, it is long from manyTries on.
const (
	longTime  = 10 * time.Minute
	longSteps = 1000
	manyTries = 20
)

type counts [skipped + 1]int

func (c counts) taken() int { return c[succeeded] + c[refused] + c[skipped] }

// A tally has the results of a run's steps by their kind.
type tally map[string]counts

// begin takes note of a new World, whose set-up does not count.
func (t tally) begin(world World) {
	outcomeOf(world)
	lister, lists := world.(Lister)
	if !lists {
		return
	}
	for _, kind := range lister.Kinds() {
		if _, known := t[kind]; !known {
			t[kind] = counts{}
		}
	}
}

func outcomeOf(world World) Outcome {
	if reporter, reports := world.(interface{ take() Outcome }); reports {
		return reporter.take()
	}
	return Outcome{}
}

// add counts the step that the world has just taken.
func (t tally) add(world World, step string) {
	kind, _, _ := strings.Cut(step, " ")
	if classifier, classifies := world.(Classifier); classifies {
		kind = classifier.Kind(step)
	}
	outcome := outcomeOf(world)
	if len(outcome.parts) == 0 {
		outcome.parts = []part{{kind, outcome.result}}
	}
	for _, p := range outcome.parts {
		c := t[p.kind]
		c[p.result]++
		t[p.kind] = c
	}
}

// unproven returns the kinds that have never succeeded, although the run was long.
func (t tally) unproven(isLong bool) (kinds []string) {
	for kind, c := range t {
		hadItsChance := isLong || c.taken() >= manyTries
		if hadItsChance && c[succeeded] == 0 {
			kinds = append(kinds, kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

func (t tally) String() string {
	lines := []string{"  taken succeeded refused skipped  kind"}
	for _, kind := range slices.Sorted(maps.Keys(t)) {
		c := t[kind]
		lines = append(lines, fmt.Sprintf("%7d %9d %7d %7d  %s", c.taken(), c[succeeded], c[refused], c[skipped], kind))
	}
	return strings.Join(lines, "\n")
}
