package gitsource

import (
	"fmt"
	"strings"
	"time"
)

// A Commit is what every role may know of one.
type Commit struct {
	ID      string `json:"id"`
	Author  string `json:"author,omitempty"` // an email address, as the commit claims it
	Subject string `json:"subject,omitempty"`
}

// Short returns the start of the ID.
func (c Commit) Short() string { return c.ID[:min(len(c.ID), 7)] }

// AsAuthor returns the author of the commit's revisions and events.
func (c Commit) AsAuthor() string {
	if c.Author == "" {
		return "commit " + c.Short()
	}
	return fmt.Sprintf("commit %s (%s)", c.Short(), c.Author)
}

// IsCommitAuthor reports whether a revision's author is from AsAuthor. No certificate's name has a space.
func IsCommitAuthor(author string) bool { return strings.HasPrefix(author, "commit ") }

// An Outcome says how far a group has got. That of a commit is the worst of its groups.
type Outcome string

// The outcomes.
const (
	Applying     Outcome = "applying"
	Applied      Outcome = "applied"
	Invalid      Outcome = "invalid"
	NeedsConsent Outcome = "needs consent"
	Delayed      Outcome = "delayed" // something else than its content is in the way
	Paused       Outcome = "paused"  // a commit is Delayed instead
	Failed       Outcome = "failed"  // its rollout has halted, or a person has changed the group meanwhile
)

// IsFinal reports whether only other content or an operator leads to another try.
func (o Outcome) IsFinal() bool { return o == Applied || o == Failed }

// A Cause is what makes an attempt necessary. While it stays the same, no revision is stored twice.
type Cause struct {
	Head    string `json:"head"`    // the ID of the branch's newest commit
	Request int    `json:"request"` // of the Settings
}

// An Attempt is the work on the newest commit. Any replica can take it up.
type Attempt struct {
	Cause
	Commit  Commit    `json:"commit"` // it has only its ID until it is fetched
	Time    time.Time `json:"time"`   // of the Outcome
	Outcome Outcome   `json:"outcome"`
	// IsAsked says that it has begun because of a Request.
	IsAsked bool `json:"asked,omitempty"`
	// Variables has the version of each secret that a project would take variables from, by name, or "" if it does not exist.
	Variables map[string]string `json:"variables,omitempty"`
	// Before has the number of each group's latest revision when the attempt began.
	Before map[string]int `json:"before,omitempty"`

	// File and Line say what is in the way of the whole commit, if that is known. File begins at the top of the repository.
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
	// Reason says why, and quotes no config. It is empty if the Results have the causes.
	Reason string `json:"reason,omitempty"`
}

// Position returns FILE:LINE, FILE or "".
func (a Attempt) Position() string { return position(a.File, a.Line) }

func position(file string, line int) string {
	if line == 0 {
		return file
	}
	return fmt.Sprintf("%s:%d", file, line)
}

// State is how far the cluster has followed. Every role may read it.
type State struct {
	Source  string  `json:"source"`           // of the Settings that Groups belongs to
	Applied Commit  `json:"applied,omitzero"` // the last commit that was applied in full
	Attempt Attempt `json:"attempt,omitzero"`
	// Groups has the groups that the repository has had, and so may delete. Each has the digest that its last applied content gave it, or "".
	Groups map[string]string `json:"groups,omitempty"`
	// Read is the ID of the last commit whose groups were read.
	Read string `json:"read,omitempty"`
	// Results has what that commit wants of each group, and how far that has got.
	Results map[string]Result `json:"results,omitempty"`

	// Unreadable says why the last poll has failed. Polled is the Settings.Version of that poll.
	Unreadable string `json:"unreadable,omitempty"`
	Polled     int    `json:"polled"`
	// Drift has the nodes that differ from a group's config, by group.
	Drift map[string][]string `json:"drift,omitempty"`
}

// Details are the part of an Attempt that only operators may read.
type Details struct {
	Error string   `json:"error,omitempty"`
	Notes []string `json:"notes,omitempty"` // that are about no group
}

// A Record is all that every role may read.
type Record struct {
	Settings Settings `json:"settings"` // its URL is empty if the cluster follows nothing
	State    State    `json:"state"`
	Leader   string   `json:"leader,omitempty"`
	// IsRehearsal says that the cluster rehearses a recovery, and so does not follow.
	IsRehearsal bool `json:"rehearsal,omitempty"`
}

// IsActive reports whether a replica should poll.
func (r Record) IsActive() bool {
	return r.Settings.URL != "" && !r.IsRehearsal && !r.Settings.IsPaused
}

// Lasting returns what a recovery brings back. The groups get new revisions there, so no number or digest of one is kept.
// A commit that had ended stays ended, and a consent is not carried over.
func (r Record) Lasting() Record {
	if r.Settings.URL == "" {
		return Record{}
	}
	kept := Record{Settings: r.Settings, State: State{Source: r.State.Source, Applied: r.State.Applied}}
	kept.Settings.Approval = Approval{}
	if a := r.State.Attempt; a.Outcome.IsFinal() {
		a.Before = nil
		kept.State.Attempt = a
	}
	if len(r.State.Groups) > 0 {
		kept.State.Groups, kept.State.Results = map[string]string{}, map[string]Result{}
	}
	for name, result := range r.State.Results {
		if result.Outcome.IsFinal() && kept.State.Results != nil {
			result.Before = 0
			kept.State.Results[name] = result
		}
	}
	for name := range r.State.Groups {
		kept.State.Groups[name] = ""
	}
	return kept
}

// IsPolled reports whether the state is from a poll with the present settings.
func (r Record) IsPolled() bool { return r.State.Polled == r.Settings.Version }
