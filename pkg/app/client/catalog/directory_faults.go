package catalog

import (
	"errors"
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A ConfigError is the reason why a group of a directory is refused.
type ConfigError struct {
	Group string // empty if the whole directory is refused
	File  string // relative to the directory
	Line  int    // 0 if it is not known
	Err   error
}

func (e *ConfigError) Error() string {
	beginsWithFile := e.Line > 0 && clusterfile.IsSection(e.Group)
	if e.Group == "" || beginsWithFile {
		return e.Err.Error()
	}
	return fmt.Sprintf("%s: %v", clusterfile.Describe(e.Group), e.Err)
}

func (e *ConfigError) Unwrap() error { return e.Err }

// Refusal returns an error with the file and the line of its cause.
func (all Directory) Refusal(group string, err error) *ConfigError {
	e := &ConfigError{Group: group, File: all.Files[group], Err: err}
	if clusterfile.IsSection(group) {
		e.File = clusterfile.Name
	}
	if refused, isRefused := errors.AsType[refusedError](err); isRefused {
		e.Line, e.Err = refused.first.Line, nil
		for _, problem := range refused.problems {
			if !problem.Warning {
				problem.File = all.request.fileOf(problem.File)
				if !strings.HasPrefix(problem.File, e.File+"/") { // as for a file in a directory of Quadlet files
					problem.File = e.File
				}
				e.Err = errors.Join(e.Err, errors.New(problem.String()))
			}
		}
	}
	if options, isOfOptions := errors.AsType[optionsError](err); isOfOptions {
		e.Line, e.Err = options.line, fmt.Errorf("%s:%d: %w", e.File, options.line, options)
	}
	if inProject, is := errors.AsType[*project.PositionError](err); is {
		e.File, e.Line = all.request.fileOf(inProject.File), inProject.Line
	}
	return e
}

// ConfigErrors are the faults of several groups.
type ConfigErrors []*ConfigError

// Error has one line for all groups with the same fault.
func (all ConfigErrors) Error() string {
	if len(all) == 1 {
		return all[0].Error()
	}
	var faults plan.NodeSentences // which joins the names of groups as it does those of nodes
	for _, e := range all {
		faults.Addf(e.Group, "%v", e.Err)
	}
	return fmt.Sprintf("%d groups are refused:\ngroup %s", len(all), strings.Join(faults.Lines(), "\ngroup "))
}

func (all ConfigErrors) Unwrap() (each []error) {
	for _, e := range all {
		each = append(each, e)
	}
	return each
}

// Has reports whether a group has a fault.
func (all ConfigErrors) Has(group string) bool {
	for _, e := range all {
		if e.Group == group {
			return true
		}
	}
	return false
}
