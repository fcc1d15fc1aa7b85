package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the way in for `nodectl apply`, and for a replica that follows a repository.
// See docs/adr/0250-a-directory-is-one-change.md.

type (
	// A Source is a config as the user has it.
	Source = plan.Source
	// Words say which program was typed, so that advice is written for it.
	Words = advice.Words
	// A Commit is the state of a Git repository that a directory is from.
	Commit = plan.Commit
	// A ConfigError says which file of a directory is refused. Nothing has changed then.
	ConfigError = catalog.ConfigError
	// FileChanges are the changes of files that some nodes have in common.
	FileChanges = catalog.FileChanges
)

// An ApplyRequest asks for the groups of a directory. All fields but Dir and Log are optional.
type ApplyRequest struct {
	Dir    string
	Log    io.Writer // for the problems of the configs, and the output of builds
	Commit Commit
	// Origin names the directory, in the same way for each of its checkouts.
	Origin string
	// HidesCommit says that the directory is a checkout whose commit cannot be read, so it may be an old one.
	HidesCommit bool
	// Ancestry says what a commit that was applied earlier is to Commit. Without it, no commit counts as older.
	Ancestry func(ctx context.Context, applied string) (plan.Ancestry, error)
	// Source completes what a group is read from, as with its variables.
	Source func(ctx context.Context, group string, found Source) (Source, error)
	// Diff prints changes of files, for a dry run.
	Diff func(FileChanges) error

	Overrides map[string]project.Consents // by group
	// Yes gives every consent, and Agreed those with some IDs.
	Yes    bool
	Agreed []string

	// Prune deletes the groups that the directory has had and now lacks. Those are the groups of its Origin or, unless that is nil, PruneOnly.
	Prune     bool
	PruneOnly []string

	DryRun      bool
	KeepGoing   bool // after a group has failed, the others are still rolled out, but none is deleted
	NoWait      bool
	NoBackup    bool
	SkipsFailed bool // a config whose rollout has halted is not tried again, and counts as failed
}

// An Outcome is what has become of a group.
type Outcome string

// The outcomes.
const (
	Unchanged Outcome = "unchanged"
	Planned   Outcome = "planned" // in a dry run
	Stored    Outcome = "stored"  // with NoWait
	RolledOut Outcome = "rolled out"
	Waiting   Outcome = "waiting" // it is stored, but no node matches it
	Paused    Outcome = "paused"  // it is stored, and waits for an operator
	Deleted   Outcome = "deleted"
	Extra     Outcome = "extra" // Prune would delete it
	Failed    Outcome = "failed"
	Skipped   Outcome = "skipped" // because of another group
)

// A GroupResult is the part of an ApplyResult about one group.
type GroupResult struct {
	Name     string
	File     string // relative to the directory; empty for a group that it lacks
	Revision int
	Outcome  Outcome
	Err      error // for Failed
}

// An ApplyResult says what a DirectoryChange has done, also if that fails.
type ApplyResult struct {
	Groups []GroupResult
	// Drifted names the groups from which nodes have drifted, whether or not that was repaired.
	Drifted []string
	// Differs says that a dry run has found something to do, or a rollout that has not ended.
	Differs bool
}

// A MissingConsent is a risk that somebody has to agree to.
type MissingConsent struct {
	ID          string // the same for the same risk, whenever it is planned
	Group, File string
	Text        string
	summary     string // continues "this"
}

// A ConsentError lists all that a directory needs consent for. Nothing has changed then.
type ConsentError struct{ Missing []MissingConsent }

func (e *ConsentError) Error() string {
	return plan.Consent{Risk: e.Missing[0].summary}.Obtain(nil).Error()
}

// A DirectoryChange is the plan for a directory.
type DirectoryChange struct {
	client  *Client
	request ApplyRequest
	dir     catalog.Directory
	result  ApplyResult
	// needed has the consents of the whole plan. All are given once ProposeDirectory has succeeded.
	needed []MissingConsent
	// lockouts has the further consents that only a commit needs.
	lockouts []MissingConsent
	// first is the plan of the first step, which no other step can outdate.
	first *Change
}

// ProposeDirectory shows what a directory would change, and fails unless all of that may run. Nothing has changed when it returns.
// It must be the first use of the Client.
func (c *Client) ProposeDirectory(ctx context.Context, r ApplyRequest) (a *DirectoryChange, err error) {
	c.Warn = eachOnce(c.Warn) // a group is planned again before its rollout
	a = &DirectoryChange{client: c, request: r}
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return a, err
	}
	c.steps.StopsAtPause = true
	a.dir, err = c.groups().ReadDirectory(ctx, catalog.DirectoryRequest{
		Dir: r.Dir, Log: r.Log, Commit: r.Commit, Origin: r.Origin, Source: r.Source, Overrides: r.Overrides,
		Prune: r.Prune, PruneOnly: r.PruneOnly, SkipsFailed: r.SkipsFailed,
	})
	if err != nil {
		return a, err
	}
	a.listGroups()
	if err := a.refuseFailed(); err != nil {
		return a, err
	}
	if err := a.show(ctx); err != nil {
		return a, err
	}
	if err := a.checkCommits(ctx); err != nil {
		return a, err
	}
	if err := a.planSteps(ctx); err != nil || r.DryRun {
		return a, err
	}
	return a, a.obtainConsent()
}

func eachOnce(print func(line string)) func(line string) {
	var printed sync.Map
	return func(line string) {
		if _, isOld := printed.LoadOrStore(line, true); !isOld {
			print(line)
		}
	}
}

func (a *DirectoryChange) sayf(format string, args ...any) {
	a.client.Say(fmt.Sprintf(format, args...))
}

func (a *DirectoryChange) drafts() []catalog.Draft { return slices.Concat(a.dir.Steps...) }

func (a *DirectoryChange) listGroups() {
	add := func(name string, revision int, outcome Outcome) {
		a.result.Groups = append(a.result.Groups, GroupResult{Name: name, File: a.dir.Files[name], Revision: revision, Outcome: outcome})
	}
	groups := a.client.groups()
	for _, d := range a.drafts() {
		if groups.ChangesOnlyOptions(d) {
			d.Number--
		}
		add(d.Group, d.Number, Planned)
	}
	for _, d := range a.dir.Unchanged {
		add(d.Group, groups.Groups[d.Group].Latest().Number, Unchanged)
	}
	for _, name := range a.dir.Extra {
		add(name, groups.InEffect(name).Number, Extra)
	}
}

func (a *DirectoryChange) resultOf(group string) *GroupResult {
	at := slices.IndexFunc(a.result.Groups, func(g GroupResult) bool { return g.Name == group })
	return &a.result.Groups[at]
}

// refuseFailed is for SkipsFailed: a directory that has failed changes nothing more.
func (a *DirectoryChange) refuseFailed() error {
	if a.request.KeepGoing {
		return nil
	}
	state := a.client.groups().State()
	for _, d := range a.dir.Unchanged {
		if s := state.Status(d.Group); s.Halted() && s.Target.Number == a.resultOf(d.Group).Revision {
			return a.fail(d.Group, fmt.Errorf("%s: %w", s.Summary(), s.Failure.Err()))
		}
	}
	return nil
}

// fail records the failure of a group, and returns it with the group's name.
func (a *DirectoryChange) fail(group string, err error) error {
	result := a.resultOf(group)
	result.Outcome, result.Err = Failed, err
	return groupError(group, err)
}

// groupError names the group once. The errors of a rollout begin with it already.
func groupError(group string, err error) error {
	switch text := err.Error(); {
	case strings.HasPrefix(text, "group "+group+": "):
		return err
	case strings.HasPrefix(text, group+": "):
		return fmt.Errorf("group %w", err)
	}
	return fmt.Errorf("group %s: %w", group, err)
}
