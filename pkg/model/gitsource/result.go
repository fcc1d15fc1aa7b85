package gitsource

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Result is what the repository wants of one group, and how far that has got. Every role may read it, so it quotes no config.
type Result struct {
	// Commit is the first that has wanted the group's present content. Its Author has all who have changed the group on the way there.
	Commit  Commit  `json:"commit"`
	Outcome Outcome `json:"outcome"`
	// Reason says why the group is not applied.
	Reason string `json:"reason,omitempty"`
	// File is the group's config, or the file that has its fault. It begins at the top of the repository, and is empty for a deletion.
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`

	// Seen is the Cause of the last attempt that has looked at the group.
	Seen Cause `json:"seen,omitzero"`
	// Before is the number of the group's latest revision before this content was tried.
	Before int `json:"before,omitempty"`
}

// Position returns FILE:LINE, FILE or "".
func (r Result) Position() string { return position(r.File, r.Line) }

// Cause returns where and why a group is held up, or "".
func (r Result) Cause() string {
	if r.Outcome == Invalid && r.File != "" {
		return strings.TrimSuffix(r.Position()+": "+r.Reason, ": ")
	}
	return r.Reason
}

// Worst returns the outcome of a commit whose groups have some results.
func Worst(results map[string]Result) Outcome {
	order := []Outcome{Applied, Failed, Paused, Delayed, Applying, NeedsConsent, Invalid} // what is final comes first
	worst := Applied
	for _, r := range results {
		if slices.Index(order, r.Outcome) > slices.Index(order, worst) {
			worst = r.Outcome
		}
	}
	if worst == Paused || worst == Applying {
		return Delayed
	}
	return worst
}

// A Dossier is the part of a Result that only operators may read.
type Dossier struct {
	// Content is a digest of the group's files and variables. It does not depend on what a tag stands for.
	Content string `json:"content,omitempty"`
	// Since is when this content was first read.
	Since time.Time `json:"since,omitzero"`
	// WasApplied says that this content has run, whatever has become of the group since.
	WasApplied bool `json:"applied,omitempty"`
	// IsUnreadable says that the group's files have a fault. Content is then from before that.
	IsUnreadable bool     `json:"unreadable,omitempty"`
	Error        string   `json:"error,omitempty"`
	Notes        []string `json:"notes,omitempty"`
	// Risks are all that a plan for this content has had. They stay until it is applied, because a node that is down shows none.
	Risks []Risk `json:"risks,omitempty"`
}

// Dossiers are by group.
type Dossiers map[string]Dossier

// A Risk needs an operator's consent.
type Risk struct {
	ID   string `json:"id"` // see RiskID
	Text string `json:"text"`
}

// RiskID stands for one risk of one content. If the repository leaves that content and returns to it, the ID is another.
func RiskID(group, content string, since Commit, risk string) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", group, content, since.ID, risk)))[:32]
}

// Lacking returns the risks that an approval does not cover.
func (d Dossier) Lacking(a Approval) []Risk {
	return slices.DeleteFunc(slices.Clone(d.Risks), func(r Risk) bool { return slices.Contains(a.Risks, r.ID) })
}

// ApprovalCode stands for the content of a group together with its risks, so that a consent covers nothing that was not shown.
func (d Dossier) ApprovalCode(group string) string {
	var ids []string
	for _, risk := range d.Risks {
		ids = append(ids, risk.ID)
	}
	slices.Sort(ids)
	sum := sha256.Sum256([]byte(strings.Join(ids, "\n")))
	return fmt.Sprintf("%s-%x", group, sum[:8])
}

// Waiting names the groups that lack a consent, sorted.
func (r Record) Waiting(all Dossiers) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.State.Results)), func(group string) bool {
		return r.State.Results[group].Outcome != NeedsConsent || len(all[group].Lacking(r.Settings.Approval)) == 0
	})
}

// Approve returns the settings that consent to the risks of some groups, and their names. codes has their codes, with commas between them.
// An earlier consent stays while its content is wanted.
func (r Record) Approve(codes string, all Dossiers) (next Settings, groups []string, err error) {
	waiting := r.Waiting(all)
	if len(waiting) == 0 {
		return next, nil, errors.New("no group waits for consent")
	}
	for code := range strings.SplitSeq(codes, ",") {
		at := slices.IndexFunc(waiting, func(group string) bool { return all[group].ApprovalCode(group) == code })
		if at < 0 {
			return next, nil, errors.New("that code is not for the content and the risks that wait now; 'nodectl follow' shows them")
		}
		groups = append(groups, waiting[at])
	}
	next = r.Settings
	next.Approval = Approval{}
	for _, group := range slices.Sorted(maps.Keys(all)) {
		for _, risk := range all[group].Risks {
			if slices.Contains(groups, group) || slices.Contains(r.Settings.Approval.Risks, risk.ID) {
				next.Approval.Risks = append(next.Approval.Risks, risk.ID)
			}
		}
	}
	return next, groups, nil
}

// Unapplied says of each group that is not applied how far it has got.
func (s State) Unapplied() (sentences []string) {
	for _, group := range slices.Sorted(maps.Keys(s.Results)) {
		switch r := s.Results[group]; {
		case r.Outcome == Invalid && r.File != "":
			sentences = append(sentences, fmt.Sprintf("%s: %s: %s", group, r.Outcome, r.Position()))
		case r.Outcome != Applied:
			sentences = append(sentences, fmt.Sprintf("%s: %s", group, r.Outcome))
		}
	}
	return sentences
}
