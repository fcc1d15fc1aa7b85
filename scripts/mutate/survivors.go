package main

import (
	"fmt"
	"strings"
)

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

// An outcome is what the tests did about a mutant.
type outcome struct {
	mutant
	killed bool
	hung   bool // it was killed by the time limit
}

// remark returns what a person has to look at, or "".
func (o outcome) remark(reasons map[string]string) string {
	_, listed := reasons[o.name]
	switch {
	case !o.killed && !listed:
		return fmt.Sprintf("SURVIVED (line %d): %s", o.line, o.name)
	case o.killed && listed:
		return "killed, and can leave survivors.txt: " + o.name
	case o.hung:
		return "hangs: " + o.name
	}
	return ""
}

type tally struct{ killed, explained, unexplained int }

func (t *tally) add(o outcome, reasons map[string]string) {
	switch {
	case o.killed:
		t.killed++
	case reasons[o.name] != "":
		t.explained++
	default:
		t.unexplained++
	}
}

func (t tally) String() string {
	return fmt.Sprintf("%d mutants, %d killed, %d survive for a listed reason, %d without one", t.killed+t.explained+t.unexplained, t.killed, t.explained, t.unexplained)
}
