package apps

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/clusterfile"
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
	// A ConfigError says which file of a directory is refused.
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
	// Diff prints changes of files, for a dry run.
	Diff func(FileChanges) error

	SOPSKey   string                      // the name of the cluster's secret with the age keys for files of SOPS
	Overrides map[string]project.Consents // by group
	Yes       bool                        // gives every consent

	// Prune deletes the groups that the directory has had and now lacks. Those are the groups of its Origin or, unless that is nil, PruneOnly.
	Prune     bool
	PruneOnly []string

	DryRun bool
	// KeepGoing lets a group that is refused, lacks a consent or fails hold up only the groups that are tied to it.
	KeepGoing bool
	NoWait    bool
	NoBackup  bool

	// Checkout is that of a Source, and Ledger is set with it.
	Checkout string
	Ledger   Ledger
}

// A Ledger remembers the earlier tries of a directory, and stands in for the operator. Several goroutines call it.
type Ledger interface {
	// Treat is catalog.DirectoryRequest.Treat. It comes before the other calls about a group, unless that cannot be read.
	Treat(catalog.Wanted) catalog.Treatment
	// Consents reports whether a group may change in spite of some risks, of which there may be none.
	Consents(group string, risks []MissingConsent) bool
	// AuthorOf returns the author of a group's revision.
	AuthorOf(group string) string
	// WantedSince returns when the group's content was first read, or the zero value.
	WantedSince(group string) time.Time
	// CameTogether reports whether one commit has changed two groups.
	CameTogether(a, b string) bool
	// Note takes a line about a group, or about the directory for "". Any role may read one that is public.
	Note(group, line string, isPublic bool)
	// Report takes an outcome of Run as soon as it is known.
	Report(GroupResult)
}

// An Outcome is what has become of a group.
type Outcome string

// The outcomes.
const (
	Unchanged   Outcome = "unchanged"
	Planned     Outcome = "planned"
	Stored      Outcome = "stored" // with NoWait
	RolledOut   Outcome = "rolled out"
	Waiting     Outcome = "waiting" // it is stored, but no node matches it
	Paused      Outcome = "paused"  // it is stored, and waits for an operator
	Deleted     Outcome = "deleted"
	Extra       Outcome = "extra" // Prune would delete it
	Refused     Outcome = "refused"
	Unconsented Outcome = "unconsented"
	Failed      Outcome = "failed"
	Skipped     Outcome = "skipped"   // because of another group
	Left        Outcome = "left"      // by its Treatment
	Overruled   Outcome = "overruled" // likewise
)

// A GroupResult is the part of an ApplyResult about one group.
type GroupResult struct {
	Name     string
	File     string // relative to the directory; empty for a group that it lacks
	Revision int
	Digest   string // of that revision
	Outcome  Outcome
	Err      error  // for Failed; for Refused, it is a *ConfigError
	HeldBy   string // the other group, for Skipped
	// HasHalted says that the revision has failed on nodes. Any other failure may pass.
	HasHalted bool
}

// An ApplyResult says what a DirectoryChange has done, also if that fails.
type ApplyResult struct {
	Groups []GroupResult
	// Drifted names the groups from which nodes have drifted, whether or not that was repaired.
	Drifted []string
	// Differs says that a dry run has found something to do, or a rollout that has not ended.
	Differs bool
}

// A DirectoryChange is the plan for a directory.
type DirectoryChange struct {
	client  *Client
	request ApplyRequest
	dir     catalog.Directory
	warn    func(line string) // that of the client, before it was wrapped
	// subject is the group that the client's warnings are about, while the directory is planned.
	subject string

	// risks has what each group needs consent for, and unchecked the nodes that could not say what it does to SSH.
	risks     map[string][]MissingConsent
	unchecked map[string][]string
	// plans lacks the groups whose refusal an earlier group may remove the cause of.
	plans map[string]*Change
	// older has the unchanged groups that are from a later commit. goesBack names the groups that need consent for that.
	older    []catalog.Draft
	goesBack []string
	// sections are those of corebox.yaml that are not refused. relabelled has the nodes whose labels they change, as those will be.
	sections   []*section
	relabelled []registry.Node

	mu     sync.Mutex // guards result while it runs
	result ApplyResult
}

// ProposeDirectory shows what a directory would change. Without KeepGoing, it fails unless all of that may run.
// Nothing has changed when it returns. It must be the first use of the Client.
func (c *Client) ProposeDirectory(ctx context.Context, r ApplyRequest) (a *DirectoryChange, err error) {
	a = &DirectoryChange{client: c, request: r, warn: eachOnce(c.Warn), risks: map[string][]MissingConsent{}, unchecked: map[string][]string{}, plans: map[string]*Change{}}
	c.Warn = func(line string) { a.warnOf(a.subject, line) }
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return a, err
	}
	c.groups().SOPSKeys, err = catalog.ReadSOPSKeys(ctx, c.Store, r.SOPSKey)
	if err != nil {
		return a, err
	}
	c.steps.StopsAtPause = true
	request := catalog.DirectoryRequest{
		Dir: r.Dir, Checkout: r.Checkout, Log: a.logOf, Commit: r.Commit, Origin: r.Origin, Overrides: r.Overrides,
		Prune: r.Prune, PruneOnly: r.PruneOnly, IsPreview: r.DryRun,
	}
	if r.Ledger != nil {
		request.Treat = r.Ledger.Treat
	}
	a.dir, err = catalog.OpenDirectory(request)
	if err == nil {
		err = a.planSections(ctx)
	}
	if err == nil {
		a.dir, err = c.groups().ReadDirectory(ctx, a.dir)
	}
	a.subject = ""
	if err != nil {
		return a, err
	}
	a.listGroups()
	for _, step := range []func(context.Context) error{a.show, a.checkCommits, a.planSteps} {
		if err := step(ctx); err != nil {
			return a, err
		}
	}
	if len(a.dir.Faults) > 0 && (!r.KeepGoing || r.DryRun) {
		return a, a.dir.Faults
	}
	if r.DryRun {
		return a, nil
	}
	return a, a.obtainConsent()
}

// Result returns what is known of the groups so far. It must not be called during Run.
func (a *DirectoryChange) Result() ApplyResult {
	result := a.result
	result.Groups = slices.Concat(lists.Map(a.sections, func(p *section) GroupResult { return p.result }), result.Groups)
	return result
}

// eachOnce is needed because a group is planned again before its rollout.
func eachOnce(print func(line string)) func(line string) {
	var printed sync.Map
	return func(line string) {
		if _, isOld := printed.LoadOrStore(line, true); !isOld {
			print(line)
		}
	}
}

func (a *DirectoryChange) warnOf(group, line string) {
	a.warn(line)
	a.note(group, line, false)
}

func (a *DirectoryChange) note(group, line string, isPublic bool) {
	if a.request.Ledger != nil {
		a.request.Ledger.Note(group, strings.TrimPrefix(line, group+": "), isPublic)
	}
}

// logOf is called before a group is read, so the warnings that follow are about that group too.
func (a *DirectoryChange) logOf(group string) io.Writer {
	a.subject = group
	if a.request.Ledger == nil {
		return a.request.Log
	}
	return io.MultiWriter(a.request.Log, notesOf{a, group})
}

// notesOf makes notes of what is written to it.
type notesOf struct {
	change *DirectoryChange
	group  string
}

func (n notesOf) Write(text []byte) (int, error) {
	for line := range strings.Lines(string(text)) {
		n.change.note(n.group, strings.TrimSpace(strings.TrimPrefix(line, "warning:")), false)
	}
	return len(text), nil
}

func (a *DirectoryChange) sayf(format string, args ...any) {
	a.client.Say(fmt.Sprintf(format, args...))
}

// drafts leaves out those that are refused.
func (a *DirectoryChange) drafts() []catalog.Draft {
	return slices.DeleteFunc(slices.Concat(a.dir.Steps...), func(d catalog.Draft) bool { return a.dir.Faults.Has(d.Group) })
}

func (a *DirectoryChange) listGroups() {
	groups := a.client.groups()
	add := func(name string, r rollout.Revision, outcome Outcome) {
		a.result.Groups = append(a.result.Groups, GroupResult{Name: name, File: a.dir.Files[name], Revision: r.Number, Digest: r.Digest, Outcome: outcome})
	}
	addAsTheyAre := func(names []string, outcome Outcome) {
		for _, name := range names {
			add(name, groups.InEffect(name), outcome)
		}
	}
	for _, d := range a.drafts() {
		if groups.ChangesOnlyOptions(d) {
			d.Number--
		}
		add(d.Group, d.Revision, Planned)
	}
	for _, d := range a.dir.Unchanged {
		add(d.Group, groups.Groups[d.Group].Latest(), Unchanged)
	}
	addAsTheyAre(a.dir.Extra, Extra)
	addAsTheyAre(a.dir.Left, Left)
	addAsTheyAre(a.dir.Overruled, Overruled)
	for _, fault := range a.dir.Faults {
		addAsTheyAre([]string{fault.Group}, Refused)
		a.resultOf(fault.Group).Err = fault
	}
}

func (a *DirectoryChange) resultOf(group string) *GroupResult {
	at := slices.IndexFunc(a.result.Groups, func(g GroupResult) bool { return g.Name == group })
	return &a.result.Groups[at]
}

// groupError names the group once. The errors of a rollout begin with it already.
func groupError(group string, err error) error {
	switch text := err.Error(); {
	case strings.HasPrefix(text, "group "+group+": "):
		return err
	case strings.HasPrefix(text, group+": "):
		return fmt.Errorf("group %w", err)
	}
	return fmt.Errorf("%s: %w", clusterfile.Describe(group), err)
}
