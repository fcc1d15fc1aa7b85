package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// A target is a line of packages.txt.
type target struct {
	dir     string
	limit   int      // of the mutants that survive without a reason
	suites  []string // the packages whose tests guard it
	without []string // tests that are too slow to run for each mutant
}

const noLimit = -1

func parseTargets(text string) (targets []target, err error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		if words[0] == "without" && len(targets) > 0 {
			last := &targets[len(targets)-1]
			last.without = append(last.without, words[1:]...)
			continue
		}
		if len(words) < 2 {
			return nil, fmt.Errorf("packages.txt gives no limit for %s", words[0])
		}
		t := target{dir: words[0], limit: noLimit, suites: slices.Concat(words[:1], words[2:])}
		if words[1] != "-" {
			t.limit, err = strconv.Atoi(words[1])
			if err != nil || t.limit < 0 {
				return nil, fmt.Errorf("packages.txt has the limit %q for %s: use a number, or -", words[1], t.dir)
			}
		}
		targets = append(targets, t)
	}
	return targets, nil
}

// parseSurvivors returns the reason for each mutant. In the text, a paragraph is a reason on
// lines that begin with "# ", and then the names of the mutants that it explains.
func parseSurvivors(text string) (map[string]string, error) {
	reasons := map[string]string{}
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		reason := ""
		for line := range strings.Lines(paragraph) {
			line = strings.TrimSpace(line)
			comment, isComment := strings.CutPrefix(line, "# ")
			switch {
			case line == "":
			case isComment:
				reason = strings.TrimSpace(reason + " " + comment)
			case reason == "":
				return nil, fmt.Errorf("survivors.txt gives no reason for %s", line)
			default:
				reasons[line] = reason
			}
		}
	}
	return reasons, nil
}

// stale returns the names in survivors.txt that are of this package, and of no mutant.
func (p *program) stale(reasons map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reasons)), func(name string) bool {
		file, _, _ := strings.Cut(name, " ")
		return path.Dir(file) != p.dir || slices.ContainsFunc(p.mutants, func(m mutant) bool { return m.name == name })
	})
}

type tally struct{ killed, explained, unexplained int }

// add counts a mutant, and returns what a person has to look at, or "".
func (t *tally) add(m mutant, f fate, reasons map[string]string) string {
	_, listed := reasons[m.name]
	switch {
	case f == killed:
		t.killed++
		if listed {
			return "killed, and can leave survivors.txt: " + m.name
		}
	case listed:
		t.explained++
	default:
		t.unexplained++
		return fmt.Sprintf("%s %v", f, m)
	}
	return ""
}

func (t tally) String() string {
	return fmt.Sprintf("%d mutants, %d killed, %d survive for a listed reason, %d without one", t.killed+t.explained+t.unexplained, t.killed, t.explained, t.unexplained)
}
