package gitsource

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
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

// An Outcome says how far an attempt has got.
type Outcome string

// The outcomes.
const (
	Applying     Outcome = "applying"
	Applied      Outcome = "applied"
	Invalid      Outcome = "invalid"       // it has changed nothing
	NeedsConsent Outcome = "needs consent" // likewise
	Delayed      Outcome = "delayed"       // something else than the commit is in the way
	Failed       Outcome = "failed"        // one of its rollouts has halted, or was replaced
)

// IsFinal reports whether only a new commit, new variables or an operator lead to another attempt.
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
	// Variables has the version of each secret that a project would take variables from, by name, or "" if it does not exist.
	Variables map[string]string `json:"variables,omitempty"`
	// Before has the number of each group's latest revision when the attempt began.
	Before map[string]int `json:"before,omitempty"`
	// Files has the config of each group, from the top of the repository, once the commit has passed its checks.
	Files map[string]string `json:"files,omitempty"`
	// Agreed has the IDs of the risks that an operator has approved.
	Agreed []string `json:"agreed,omitempty"`

	// File and Line say what is in the way, if that is known. File begins at the top of the repository.
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
	// Reason says why, if that quotes no config. The Details have the rest.
	Reason string `json:"reason,omitempty"`
}

// Position returns FILE:LINE, FILE or "".
func (a Attempt) Position() string {
	if a.Line == 0 {
		return a.File
	}
	return fmt.Sprintf("%s:%d", a.File, a.Line)
}

// State is how far the cluster has followed. Every role may read it.
type State struct {
	Source  string  `json:"source"`           // of the Settings that Groups belongs to
	Applied Commit  `json:"applied,omitzero"` // the last commit that was applied in full
	Attempt Attempt `json:"attempt,omitzero"`
	// Groups has the groups that the repository has had, and so may delete. Each has the digest that Applied gave it, or "".
	Groups map[string]string `json:"groups,omitempty"`
	// Results has what the newest commit that could be read wants of each group, and how far that has got.
	Results map[string]Result `json:"results,omitempty"`

	// Unreadable says why the last poll has failed. Polled is the Settings.Version of that poll.
	Unreadable string `json:"unreadable,omitempty"`
	Polled     int    `json:"polled"`
	// Drift has the nodes that differ from a group's config, by group.
	Drift map[string][]string `json:"drift,omitempty"`
}

// Details are the part of an Attempt that only operators may read.
type Details struct {
	Error string `json:"error,omitempty"`
	Risks []Risk `json:"risks,omitempty"` // that lack consent
}

// A Risk needs an operator's consent.
type Risk struct {
	ID   string `json:"id"`
	Text string `json:"text"`
}

// ApprovalCode stands for a commit together with some risks, so that a consent covers nothing that was not shown.
func ApprovalCode(c Commit, risks []Risk) string {
	lines := []string{c.ID}
	for _, risk := range risks {
		lines = append(lines, fmt.Sprintf("%q %q", risk.ID, risk.Text))
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return fmt.Sprintf("%s-%x", c.Short(), sum[:8])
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
func (r Record) IsActive() bool { return r.Settings.URL != "" && !r.IsRehearsal }

// Lasting returns what a recovery brings back. The groups get new revisions there, so no number or digest of one is kept.
// A commit that had ended stays ended, and a consent is not carried over.
func (r Record) Lasting() Record {
	if r.Settings.URL == "" {
		return Record{}
	}
	kept := Record{Settings: r.Settings, State: State{Source: r.State.Source, Applied: r.State.Applied}}
	kept.Settings.Approval = Approval{}
	if a := r.State.Attempt; a.Outcome.IsFinal() {
		a.Before, a.Files, a.Agreed = nil, nil, nil
		kept.State.Attempt = a
	}
	if len(r.State.Groups) > 0 {
		kept.State.Groups = map[string]string{}
	}
	for name := range r.State.Groups {
		kept.State.Groups[name] = ""
	}
	return kept
}

// IsPolled reports whether the state is from a poll with the present settings.
func (r Record) IsPolled() bool { return r.State.Polled == r.Settings.Version }

// Approve returns the settings that consent to the risks which wait, if a code stands for exactly those.
func (r Record) Approve(code string, d Details) (Settings, error) {
	a := r.State.Attempt
	if a.Outcome != NeedsConsent || a.Request != r.Settings.Request {
		return Settings{}, errors.New("no commit waits for consent")
	}
	if code != ApprovalCode(a.Commit, d.Risks) {
		return Settings{}, errors.New("that code is not for the commit and the risks that wait now; 'nodectl follow' shows them")
	}
	next := r.Settings.Requesting()
	next.Approval = Approval{Commit: a.Head, Risks: slices.Clone(a.Agreed)}
	for _, risk := range d.Risks {
		next.Approval.Risks = append(next.Approval.Risks, risk.ID)
	}
	return next, nil
}
