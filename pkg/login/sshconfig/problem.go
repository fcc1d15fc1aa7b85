package sshconfig

import (
	"errors"
	"fmt"
)

// A Severity says what a Problem prevents.
type Severity int

const (
	// Warning is for a valid setting that is not carried out, or not fully.
	Warning Severity = iota
	// Invalid fails `sshd -t`, a reload and a config. sshd still starts, so that a file with which
	// an earlier release started locks nobody out after an update.
	Invalid
	// Fatal also keeps sshd from starting, because it would have to guess at a restriction.
	Fatal
)

// A Problem is something wrong with a line, or with the whole if File is empty.
type Problem struct {
	Severity Severity
	Origin
	Text  string
	Cause error // for errors.Is and errors.As; it may be nil
}

// An Origin is where a directive stands.
type Origin struct {
	File string
	Line int
}

func (p Problem) Error() string {
	if p.File == "" {
		return p.Text
	}
	if p.Line == 0 {
		return p.File + ": " + p.Text
	}
	return fmt.Sprintf("%s:%d: %s", p.File, p.Line, p.Text)
}

func (p Problem) Unwrap() error { return p.Cause }

// Problems are in the order in which they were found.
type Problems []Problem

// Split joins the problems of at least a severity into an error, and returns the others.
func (list Problems) Split(least Severity) (lesser []error, err error) {
	var failures []error
	for _, p := range list {
		if p.Severity >= least {
			failures = append(failures, p)
		} else {
			lesser = append(lesser, p)
		}
	}
	return lesser, errors.Join(failures...)
}

func (list *Problems) add(severity Severity, d Directive, format string, args ...any) {
	*list = append(*list, Problem{Severity: severity, Origin: d.Origin, Text: d.Name + ": " + fmt.Sprintf(format, args...)})
}
