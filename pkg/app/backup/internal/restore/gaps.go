package restore

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
)

// This file notices what a dump lacks although its restore command has succeeded. redump.go notices such a gap by the dump's size.

// A gap fails a trial, and a restore unless the operator accepts it. Everybody may read it.
type gap string

func (g gap) Error() string { return string(g) }

const (
	ErrEmptyDump   gap = "the dump has no more than that of a new instance"
	ErrWrongDump   gap = ErrEmptyDump + ", although the service has far more in its files; correct its dump command"
	errPsql        gap = "the restore command has exited with 0, but psql has reported errors"
	errMissingRole gap = "the dump needs roles that it does not have, so owners and grants are lost; pg_dumpall saves them too"
	errRolesOfInit gap = "the dump loads only without the init scripts, so the roles that they create are lost; dump the whole server"
)

func (r *restorer) unlessAccepted(g gap) error {
	if !r.acceptsGaps {
		return g
	}
	r.op.Notef("warning: service %s: %v", r.repo.Service.Name, g)
	return nil
}

// gapOfPsql returns "" unless a line is an error that may lose data, and after which psql goes on unless it is told to stop.
func gapOfPsql(dump, restore []string, line string) gap {
	has := func(text string) bool { return strings.Contains(line, text) }
	isError := has("ERROR:") || has("invalid command")
	lacksRoles := mentions(dump, "pg_dump") && !mentions(dump, "pg_dumpall") // which may drop a role before it creates it
	switch {
	case !isError || !mentions(restore, "psql"):
		return ""
	case lacksRoles && has(` role "`) && has("does not exist"):
		return errMissingRole
	case slices.ContainsFunc([]string{"already exists", "does not exist", "cannot be dropped"}, has):
		return ""
	}
	return errPsql
}

func mentions(command []string, text string) bool {
	return strings.Contains(strings.Join(command, " "), text)
}

// initCreatesRoles is false if the instance cannot tell.
func (i *instance) initCreatesRoles(ctx context.Context) bool {
	const search = "grep -qsiE '^[[:space:]]*([^#[:space:]-].*)?(create +(role|user) |createuser)' " + initScripts + "/*" // but not in a comment
	return i.container != nil && i.op.Exec(ctx, i.container.ID, operation.Execution{Name: "grep", Words: []string{"sh", "-c", search}, Stdout: io.Discard}) == nil
}
