//go:build !client

package gitsync

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// This file says what the end of a try means, and which part of that everybody may read.

// A verdict is how a try has ended. Only Details may quote a config.
type verdict struct {
	Commit  gitsource.Commit
	Outcome gitsource.Outcome
	// File, Line and Reason are those of the Attempt.
	File    string
	Line    int
	Reason  string
	Details gitsource.Details
	Notes   []string // for the commit's event
	// Secrets names those that the projects would take variables from. It is nil if they were not read.
	Secrets []string
	// RetryAfter is how long the server wants no further request.
	RetryAfter time.Duration
}

func verdictOfFetch(reply remote.Reply) verdict {
	if reply.IsInvalid {
		return verdict{Outcome: gitsource.Invalid, File: reply.File, Reason: reply.Failure}
	}
	return verdict{Outcome: gitsource.Delayed, Reason: "cannot fetch it: " + reply.Failure, RetryAfter: reply.RetryAfter}
}

// paths turns those of the replica into those of the repository.
type paths struct {
	root string // of the checkout
	dir  string // that is applied, in the repository
}

func (p paths) shorten(text string) string {
	return strings.NewReplacer(p.root+"/", "", p.root, ".").Replace(text)
}

// inDir takes a path from the directory that is applied, or "".
func (p paths) inDir(file string) string {
	if file == "" {
		return ""
	}
	return path.Join(p.dir, file)
}

// verdictOf takes a failure that is about no single group.
func (p paths) verdictOf(err error) verdict {
	details := gitsource.Details{Error: fmt.Sprintf("%.*s", maxError, p.shorten(err.Error()))}
	if refusal, isRefusal := errors.AsType[*apps.ConfigError](err); isRefusal {
		return verdict{Outcome: gitsource.Invalid, File: p.inDir(refusal.File), Line: refusal.Line, Reason: "its groups cannot be listed", Details: details}
	}
	return verdict{Outcome: gitsource.Delayed, Reason: "it cannot be planned now", Details: details}
}
