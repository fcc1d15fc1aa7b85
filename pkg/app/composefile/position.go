package composefile

import (
	"errors"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the line that an error is about, for a caller that may show the line but not the error.

func (e entry) at(err error) error {
	return &project.PositionError{File: e.file.name, Line: e.line, Err: err}
}

// at takes keys with dots between them.
func (all *sources) at(keys string, err error) error {
	return all.atFirst(func(e entry) bool { return strings.Join(e.path(), ".") == keys }, err)
}

func (all *sources) atFirst(matches func(entry) bool, err error) error {
	first, found := lists.Find(all.entries(), matches)
	_, hasPosition := errors.AsType[*project.PositionError](err)
	if !found || hasPosition {
		return err
	}
	return first.at(err)
}

func (r *reader) failure(err error) project.Loaded {
	failed := project.Loaded{Failure: r.redact(err.Error())}
	if position, is := errors.AsType[*project.PositionError](err); is {
		failed.File, failed.Line = position.File, position.Line
		return failed
	}
	if file, isBroken := lists.Find(r.sources.files, func(s *source) bool { return s.syntax != nil }); isBroken {
		failed.File = file.name
		_, _ = fmt.Sscanf(file.syntax.Error(), "yaml: line %d:", &failed.Line) // the library has no type for it, and sometimes no line
		if at := strings.LastIndex(failed.Failure, "yaml: line "); at >= 0 {   // Compose's parser names the line of the fault, and not that of its block
			_, _ = fmt.Sscanf(failed.Failure[at:], "yaml: line %d", &failed.Line)
		}
	}
	return failed
}
