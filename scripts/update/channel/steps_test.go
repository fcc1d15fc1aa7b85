package channel

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A step is a line as the package comment shows it. "a day passes" and "lose ROLE" are the others.
type step struct {
	commands []string
	order    uint64
	kill     int
}

func parseStep(line string) (s step, err error) {
	parts := strings.Split(line, " ; ")
	s.commands = strings.Split(parts[0], " & ")
	for _, option := range parts[1:] {
		if strings.HasPrefix(option, "kill") {
			_, err = fmt.Sscanf(option, "kill %d", &s.kill)
		} else {
			_, err = fmt.Sscanf(option, "order %d", &s.order)
		}
		if err != nil {
			return s, fmt.Errorf("cannot read the step %q: %w", line, err)
		}
	}
	return s, nil
}

// has reports whether a command of the step begins with one of some words.
func (s step) has(beginnings ...string) bool {
	return slices.ContainsFunc(s.commands, func(command string) bool {
		return slices.ContainsFunc(beginnings, func(words string) bool { return strings.HasPrefix(command+" ", words+" ") })
	})
}

func (s step) repairs() bool { return s.has("repair") }

func pick(random *rand.Rand, choices ...string) string { return choices[random.IntN(len(choices))] }

// Kinds leaves out those that need a certain store or state.
func (*world) Kinds() []string {
	return []string{"add", "pause", "promote", "refresh", "prune", "publish", "renew"}
}

func (w *world) Next(random *rand.Rand) string {
	switch n := random.IntN(20); {
	case n == 0 && w.passDay != nil:
		return "a day passes"
	case n == 1 && w.remove != nil && sequence.Release() == "": // no earlier release has the verb that repairs it
		return "lose " + pick(random, "timestamp", "snapshot")
	}
	line := w.nextCommand(random)
	if random.IntN(12) == 0 { // only the owner has the root keys
		line = "rotate " + pick(random, "timestamp", "snapshot", "targets")
	}
	if random.IntN(5) > 0 {
		line += fmt.Sprintf(" & %s ; order %d", w.nextCommand(random), random.IntN(1000))
	}
	if random.IntN(3) == 0 {
		line += fmt.Sprintf(" ; kill %d", 1+random.IntN(10))
	}
	return line
}

func (w *world) nextCommand(random *rand.Rand) string {
	version := pick(random, slices.Sorted(maps.Keys(w.node.releases))...)
	verb := pick(random, "add", "add", "pause", "pause", "promote", "withdraw", "refresh", "refresh --targets", "prune --keep 1", "publish", "renew")
	switch verb {
	case "add":
		w.versions++
		return fmt.Sprintf("add 1.0.%d", w.versions)
	case "pause":
		if w.node.releases[version].isPaused() {
			verb = "resume"
		}
		return verb + " " + version
	case "promote":
		return "promote " + version + " stable"
	case "withdraw":
		if w.offered() < 3 { // the job would build from nothing
			return "refresh --targets"
		}
		return "withdraw " + version
	}
	return verb
}

func (w *world) offered() (count int) {
	for _, r := range w.node.releases {
		if r.Withdrawn == "" {
			count++
		}
	}
	return count
}

func (w *world) Do(line string) error {
	role, isLoss := strings.CutPrefix(line, "lose ")
	switch {
	case line == "a day passes":
		w.Count(line, true)
		return w.passDay()
	case isLoss:
		if err := w.remove(w.node.current[role]); err != nil {
			return err
		}
		line = "repair"
	}
	s, err := parseStep(line)
	if err != nil {
		return err
	}
	before := *w.node
	before.versions = maps.Clone(before.versions)
	processes, err := w.run(s)
	if err != nil {
		return err
	}
	if err := w.check(); err != nil {
		return err
	}
	if err := w.judge(s, processes, before); err != nil {
		return err
	}
	w.count(s, processes)
	// Nothing is signed without a pause or a withdrawal that may have been signed, so the owner repeats it.
	if first := (step{commands: s.commands[:1]}); s.kill > 0 && processes[0].err != nil && first.has("pause", "withdraw") {
		return w.Do(s.commands[0])
	}
	if s.has("rotate") {
		if err := w.setUp(); err != nil {
			return err
		}
	}
	return w.checkUpdates()
}

// count reports each command of a step by its verb. One that the step was to kill has not been refused.
func (w *world) count(s step, processes []*process) {
	for i, p := range processes {
		if i == 0 && s.kill > 0 && p.err != nil {
			w.Count("kill", true)
			continue
		}
		verb, _, _ := strings.Cut(s.commands[i], " ")
		w.Count(verb, p.err == nil)
	}
}

// Finish shows that whatever was interrupted has left nothing in the owner's way.
func (w *world) Finish() error { return w.Do("refresh --targets") }
