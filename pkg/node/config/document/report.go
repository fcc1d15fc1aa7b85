package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// A Position is a place in a document. Lines and columns count from 1, and are 0 for a whole file or directory.
type Position struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Column int    `json:"column"`
	Key    string `json:"key,omitempty"` // dotted path: storage.files.1.path
}

// Start is the beginning of a file.
func Start(file string) Position { return Position{File: file, Line: 1, Column: 1} }

func (p Position) child(name string, line, column int) Position {
	if p.Key != "" {
		return Position{p.File, line, column, fmt.Sprintf("%.200s.%.80s", p.Key, name)}
	}
	return Position{p.File, line, column, fmt.Sprintf("%.80s", name)}
}

// A Problem is an error, which stops a config from being applied, or a warning.
type Problem struct {
	Position
	Warning bool   `json:"warning"`
	Message string `json:"message"`
	// LocksOut marks a warning that nobody can log in. The plan for a group needs consent for it.
	LocksOut bool `json:"-"`
}

// String formats a problem as one line without control characters.
func (p Problem) String() string {
	text := fmt.Sprintf("%s:%d:%d: ", p.File, p.Line, p.Column)
	if p.Line == 0 {
		text = p.File + ": "
	}
	if p.Warning {
		text += "warning: "
	}
	if p.Key != "" {
		text += p.Key + ": "
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text+p.Message)
}

// A Report collects problems. The zero value is ready for use.
type Report struct {
	problems []Problem
	failed   map[Position]bool
}

// Errorf records an error.
func (r *Report) Errorf(at Position, format string, args ...any) {
	if r.failed == nil {
		r.failed = map[Position]bool{}
	}
	r.failed[at] = true
	r.problems = append(r.problems, Problem{Position: at, Message: fmt.Sprintf(format, args...)})
}

// Warnf records a warning.
func (r *Report) Warnf(at Position, format string, args ...any) {
	r.problems = append(r.problems, Problem{Position: at, Warning: true, Message: fmt.Sprintf(format, args...)})
}

// Lockoutf records a warning that nobody can log in.
func (r *Report) Lockoutf(at Position, format string, args ...any) {
	r.problems = append(r.problems, Problem{Position: at, Warning: true, Message: fmt.Sprintf(format, args...), LocksOut: true})
}

// Failed reports whether there is an error.
func (r *Report) Failed() bool { return len(r.failed) > 0 }

// FailedAt reports whether there is an error at a position, to avoid follow-up errors.
func (r *Report) FailedAt(at Position) bool { return r.failed[at] }

// Problems returns the distinct problems in the order of their positions.
func (r *Report) Problems() []Problem {
	slices.SortFunc(r.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line, a.Column-b.Column, cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(append([]Problem{}, r.problems...))
}

// Errors is Problems without the warnings.
func (r *Report) Errors() []Problem {
	return slices.DeleteFunc(r.Problems(), func(p Problem) bool { return p.Warning })
}

// String formats the problems, one a line.
func (r *Report) String() string {
	var text strings.Builder
	for _, p := range r.Problems() {
		text.WriteString(p.String() + "\n")
	}
	return text.String()
}
