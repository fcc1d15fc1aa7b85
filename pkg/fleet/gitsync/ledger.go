//go:build !client

package gitsync

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// The bounds of a dossier, with which those of all groups fit into one value of the store.
const (
	maxError = 1500 // characters
	maxNotes = 6
	maxNote  = 300
)

// A ledger is the apps.Ledger of one try. It turns what becomes of each group into a result and a dossier, and does no I/O.
type ledger struct {
	attempt  gitsource.Attempt
	approval gitsource.Approval
	stored   progress // when the try began
	changes  []remote.Change
	paths    paths
	// hasNewVariables is that of the try.
	hasNewVariables bool
	// reported is called after each Report.
	reported func()

	mu       sync.Mutex
	entries  map[string]*entry
	ofCommit []string // the notes about no group
}

// An entry is what a try knows of one group.
type entry struct {
	gitsource.Result
	gitsource.Dossier
	// wasApplied says that the group had this content, applied, when the try began. isSettled adds that it needs no revision.
	wasApplied, isSettled bool
	isRead                bool   // Treat has had its content
	person                string // who has last changed the group by hand
	digest                string // see gitsource.State.Groups; empty unless this try has applied it
	// notes are those of this try, and public some of them.
	notes, public []string
}

// entry is called with the lock.
func (l *ledger) entry(group string) *entry {
	if l.entries[group] == nil {
		e := &entry{Result: gitsource.Result{Commit: l.attempt.Commit}}
		if last, isKnown := l.stored.Results[group]; isKnown {
			e.Result, e.Dossier = last, l.stored.dossiers[group]
		}
		l.entries[group] = e
	}
	return l.entries[group]
}

// Treat implements apps.Ledger.
func (l *ledger) Treat(w catalog.Wanted) catalog.Treatment {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, file := l.entry(w.Group), l.paths.inDir(w.File)
	h := history{last: e.Result, dossier: e.Dossier, group: w.History, before: l.attempt.Before[w.Group], applied: l.stored.Groups[w.Group]}
	h.hasNewVariables = l.hasNewVariables
	t := h.treatment(l.attempt, w.Content)
	e.isRead = true
	if t == catalog.Leave {
		e.Content, e.File = w.Content, cmp.Or(e.File, file) // which a recovery or an earlier release has not kept
		e.WasApplied = e.WasApplied || e.Outcome == gitsource.Applied
		return t
	}
	if e.Content != w.Content || e.IsUnreadable {
		commit := l.attempt.Commit
		commit.Author = cmp.Or(authorsOf(cmp.Or(file, e.File), l.changes), commit.Author)
		if e.Seen.Head == commit.ID && e.Content != "" && !e.IsUnreadable {
			commit.Author = "a changed secret"
		}
		e.Commit, e.IsUnreadable, e.Notes = commit, false, nil
	}
	if e.Content != w.Content {
		e.Result, e.Dossier = gitsource.Result{Commit: e.Commit, Before: h.before}, gitsource.Dossier{Content: w.Content, Since: time.Now().UTC()}
	}
	if e.Before == 0 && h.personSince(0) != "" { // who has created the group since its plan, as by a rename
		e.Risks = nil
	}
	if t == catalog.Roll || t == catalog.Retry || t == catalog.Restore {
		e.Before = w.History.Latest().Number
	}
	e.File, e.Line = file, 0
	e.wasApplied, e.person = e.Outcome == gitsource.Applied, h.personSince(0)
	return t
}

// Consents implements apps.Ledger.
func (l *ledger) Consents(group string, risks []apps.MissingConsent) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entry(group)
	for _, risk := range risks {
		id := gitsource.RiskID(group, e.Content, e.Commit, risk.ID)
		if e.wasApplied { // its consent is used up
			id = gitsource.RiskID(group, e.Content, l.attempt.Commit, "again: "+risk.ID)
		}
		isKnown := slices.ContainsFunc(e.Risks, func(r gitsource.Risk) bool { return r.ID == id || r.Text == risk.Text })
		if !isKnown {
			e.Risks = append(slices.Clip(e.Risks), gitsource.Risk{ID: id, Text: risk.Text})
		}
	}
	return len(e.Lacking(l.approval)) == 0
}

// AuthorOf implements apps.Ledger.
func (l *ledger) AuthorOf(group string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.entry(group); !e.wasApplied {
		return e.Commit.AsAuthor()
	}
	return l.attempt.Commit.AsAuthor()
}

// WantedSince implements apps.Ledger.
func (l *ledger) WantedSince(group string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entry(group).Since
}

// CameTogether implements apps.Ledger.
func (l *ledger) CameTogether(a, b string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entry(a).Commit.ID == l.entry(b).Commit.ID
}

// Note implements apps.Ledger.
func (l *ledger) Note(group, line string, isPublic bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	line = fmt.Sprintf("%.*s", maxNote, l.paths.shorten(line))
	add := func(notes []string) []string {
		if len(notes) == maxNotes || line == "" {
			return notes
		}
		return lists.AppendNew(notes, line)
	}
	if group == "" {
		l.ofCommit = add(l.ofCommit)
		return
	}
	e := l.entry(group)
	e.notes = add(e.notes)
	if isPublic {
		e.public = add(e.public)
	}
}

// Report implements apps.Ledger.
func (l *ledger) Report(g apps.GroupResult) {
	l.take(g)
	l.reported()
}

// take is Report without a write.
func (l *ledger) take(results ...apps.GroupResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, g := range results {
		e := l.entry(g.Name)
		e.Seen = l.attempt.Cause
		if g.Outcome == apps.Left || e.isSettled { // whose later failures are problems of its nodes
			continue
		}
		if len(e.notes) > 0 || g.Outcome == apps.Refused {
			e.Notes = e.notes
		}
		e.Outcome, e.Reason = e.outcomeOf(g)
		e.Error = ""
		if g.Err != nil && g.Outcome != apps.Unconsented {
			e.Error = fmt.Sprintf("%.*s", maxError, l.paths.shorten(g.Err.Error()))
		}
		if fault, isFault := errors.AsType[*apps.ConfigError](g.Err); isFault {
			e.File, e.Line = l.paths.inDir(fault.File), fault.Line
		}
		if e.Outcome == gitsource.Applied {
			e.Risks, e.WasApplied, e.digest = nil, true, g.Digest
		}
	}
}

// outcomeOf returns a reason that quotes no config.
func (e *entry) outcomeOf(g apps.GroupResult) (_ gitsource.Outcome, reason string) {
	switch g.Outcome {
	case apps.Planned:
		return gitsource.Applying, ""
	case apps.Refused:
		return gitsource.Invalid, ""
	case apps.Unconsented:
		return gitsource.NeedsConsent, "an operator has to approve its risks"
	case apps.Paused:
		return gitsource.Paused, fmt.Sprintf("until 'nodectl group resume %s'", g.Name)
	case apps.Skipped:
		return gitsource.Delayed, "it waits for " + clusterfile.Describe(g.HeldBy)
	case apps.Overruled:
		return gitsource.Failed, cmp.Or(e.person, "somebody") + " has changed the group meanwhile"
	case apps.Failed:
		if g.HasHalted {
			return gitsource.Failed, "its rollout has halted"
		}
		return gitsource.Delayed, "it is tried again"
	}
	return gitsource.Applied, ""
}

// begin takes the plan. A group that has its revision from an earlier try is Applying until Run has looked at its rollout.
// It comes BEFORE Run starts other goroutines.
func (l *ledger) begin(planned []apps.GroupResult) {
	for _, g := range planned {
		e := l.entry(g.Name)
		if g.Outcome == apps.Unchanged && e.wasApplied {
			e.isSettled, e.digest = true, g.Digest
		}
		if g.Outcome == apps.Unchanged {
			g.Outcome = apps.Planned
		}
		if g.Outcome == apps.Refused && !e.isRead && !e.IsUnreadable {
			e.Commit, e.IsUnreadable = l.attempt.Commit, true
		}
		l.take(g)
	}
}

// into returns some progress with the entries as its results. A group that is deleted has none.
func (l *ledger) into(p progress) progress {
	l.mu.Lock()
	defer l.mu.Unlock()
	groups, drift := map[string]string{}, maps.Clone(p.Drift)
	maps.Copy(groups, p.Groups)
	p.Results, p.dossiers = map[string]gitsource.Result{}, gitsource.Dossiers{}
	for name, e := range l.entries {
		if e.Outcome == "" || e.Outcome == gitsource.Applied && e.File == "" {
			continue
		}
		p.Results[name], p.dossiers[name] = e.Result, e.Dossier
		if clusterfile.IsSection(name) {
			continue
		}
		groups[name] = cmp.Or(e.digest, groups[name])
		if e.digest != "" { // Run repairs it
			delete(drift, name)
		}
	}
	p.Read, p.Groups, p.Drift = l.attempt.Head, groups, drift
	return p
}

// publicNotes returns what the commit's event says besides its outcome.
func (l *ledger) publicNotes() (notes []string) {
	others := len(l.ofCommit)
	for _, name := range slices.Sorted(maps.Keys(l.entries)) {
		e := l.entries[name]
		if e.isSettled || e.Commit.ID != l.attempt.Head {
			continue
		}
		others += len(e.notes) - len(e.public)
		for _, note := range e.public {
			notes = append(notes, name+": "+note)
		}
	}
	if others > 0 {
		notes = append([]string{english.Plural(others, "warning", "") + " in 'nodectl follow'"}, notes...)
	}
	return notes
}
