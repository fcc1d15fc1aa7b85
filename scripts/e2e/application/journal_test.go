//go:build full

package application

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has the checks that rest only on what the operator has written, and on what the programs write to the journal.

// isStranded reports whether a service cannot run where its data is.
func (w *world) isStranded(program string, s service) bool {
	home := w.witness.latest[program].node
	return s.kind() == "data" && (w.witness.away[home] || !w.matches(s, home))
}

// isUntouched reports whether every revision since the stable one has a service as it was. It runs, however they have ended.
func (w *world) isUntouched(project string, now status, name string) bool {
	program := strings.TrimRight(name, "23")
	stable := w.revisions[project][now.Stable.Number].services[program]
	for number := now.Stable.Number; number <= now.Target.Number; number++ {
		if f := w.revisions[project][number]; f.bad[program] != "" || !maps.Equal(f.services[program], stable) {
			return false
		}
	}
	// A paused group follows no label, and brings no node up to date.
	return stable != nil && stable["place"] != "label" && !w.hasMissedTurns
}

// isHarmless reports whether a file only releases new versions, in a cluster where all is well.
func (w *world) isHarmless(f file, old status) bool {
	was := w.revisions[f.project][old.goal()]
	isCalm := w.away == nil && w.reported == "" && old.Phase == "done" && len(was.bad) == 0
	if !isCalm || len(f.bad) > 0 || f.litter || f.mtu != was.mtu || len(f.services) != len(was.services) {
		return false
	}
	for program, s := range f.services {
		before := was.services[program]
		differs := slices.ContainsFunc([]string{"suffix", "place", "mount", "standby", "user", "shared"}, func(key string) bool { return s[key] != before[key] })
		if before == nil || differs || s["format"] < before["format"] || w.isStranded(program, s) {
			return false
		}
	}
	return true
}

// checkJournal believes no engine that says that a program runs. It also waits for the readers, and for the migrations that have begun.
func (w *world) checkJournal() error {
	if err := w.witness.check(); err != nil {
		return err
	}
	beats, written := map[string]int{}, maps.Clone(w.witness.latest)
	for _, c := range w.containers() {
		beats[c.id] = w.witness.beats(c.program, w.node(c.node))
	}
	statuses := w.statuses()
	await := func(kind string, fails func(container) bool) error {
		return eventually(kind, func() error {
			running := w.containers()
			if at := slices.IndexFunc(running, fails); at >= 0 {
				return cmp.Or(w.witness.check(), fmt.Errorf("%s on %s", running[at].name, running[at].node))
			}
			return w.witness.check()
		})
	}
	silent := await("not writing", func(c container) bool { return w.witness.beats(c.program, w.node(c.node)) == beats[c.id] })
	blind := await("reader without its data", func(c container) bool {
		s, seen, last := statuses[c.project], w.witness.seen[c.program], written[c.program]
		isBehind := last.number > 0 && (seen.origin != last.origin || seen.number < last.number)
		return isBehind && w.away == nil && !s.isStuck() && w.revisions[c.project][s.goal()].services[c.program].hasReader()
	})
	defer clear(w.witness.migrating)
	return cmp.Or(silent, blind, eventually("migration cut short", func() error {
		for _, e := range w.witness.migrating {
			if !w.witness.away[e.node] {
				return cmp.Or(w.witness.check(), fmt.Errorf("that of %s on %s", e.program, e.node))
			}
		}
		return nil
	}))
}
