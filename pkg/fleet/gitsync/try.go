//go:build !client

package gitsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// A try takes the stored attempt as far as it goes. It may be the first, or continue one that any replica has begun.
type try struct {
	Replica
	progress   *progress
	repository remote.Repository
	secrets    map[string]string // their versions BEFORE any is read

	attempt gitsource.Attempt
	parents []string
	files   map[string]string // the config of each group in the directory, from the top of the repository
}

func (r Replica) client() *apps.Client {
	return &apps.Client{
		Store: r.Store, Access: r.Access, Nodes: nodeapi.HTTP{Access: r.Access}, Applets: r.Applets, Words: apps.Words{OfNodectl: true},
		Say:      func(line string) { r.Log.Info(line) },
		Warn:     func(line string) { r.Log.Warn(line) },
		Shown:    func(string) {},
		Table:    func(*apps.Change) error { return nil },
		Progress: func(int64, int64) {},
	}
}

// run records the outcome. It fails only if ctx ends or the store fails, which leaves the attempt to the next try.
func (t *try) run(ctx context.Context) error {
	t.attempt, t.files = t.progress.state().Attempt, map[string]string{}
	t.Log = t.Log.WithField("commit", t.attempt.Commit.Short())
	defer func() { _ = os.RemoveAll(t.Dir) }() // the next try removes it too
	v, err := t.take(ctx)
	if err != nil || ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	state, err := t.groups(ctx)
	if err != nil {
		return err
	}
	v = v.unlessEnded(t.progress.state().Attempt, state)
	variables, err := t.variables(ctx)
	if err != nil {
		return err
	}
	return t.progress.update(ctx, func(s *gitsource.State, d *gitsource.Details) {
		s.Attempt.Commit = t.attempt.Commit
		v.record(s, d)
		if v.outcome == gitsource.Applied {
			s.Applied, s.Groups, s.Drift = t.attempt.Commit, digestsOf(t.files, state), nil
		}
		if v.outcome.IsFinal() {
			s.Attempt.Variables = variables
		}
	})
}

func (t *try) groups(ctx context.Context) (rollout.State, error) {
	m, err := records.Load(ctx, t.Store, true)
	if err != nil {
		return rollout.State{}, err
	}
	return m.State(), nil
}

// variables returns the value of Attempt.Variables. Any other secret, such as a certificate, must not undo a rollback.
func (t *try) variables(ctx context.Context) (map[string]string, error) {
	groups, err := catalog.Open(ctx, t.Store, nil)
	if err != nil {
		return nil, err
	}
	versions := map[string]string{}
	for group := range t.progress.state().Groups {
		for _, name := range groups.VariablesSecrets(ctx, group) {
			versions[name] = t.secrets[name]
		}
	}
	return versions, groups.Err()
}

func (t *try) take(ctx context.Context) (verdict, error) {
	state, err := t.groups(ctx)
	if err != nil {
		return verdict{}, err
	}
	if group, _ := whyEnded(t.attempt, state); group != "" {
		return verdict{outcome: gitsource.Delayed}, nil // run finds the reason again
	}
	reply := t.checkOut(ctx)
	if reply.Commit.ID != "" {
		t.attempt.Commit, t.parents = reply.Commit, reply.Parents
	}
	if reply.Failure != "" {
		return verdictOfFetch(reply), nil
	}
	return t.apply(events.With(ctx, causedBy(t.attempt.Commit)), hasOwnFailure(t.attempt, state))
}

func (t *try) checkOut(ctx context.Context) remote.Reply {
	if err := os.RemoveAll(t.Dir); err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.MkdirAll(t.root(), 0o700); err != nil { // only root gets to the files
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.Chmod(t.root(), 0o755); err != nil { // as each directory in it, because a project may mount it
		return remote.Reply{Failure: err.Error()}
	}
	return t.ask(ctx, remote.Request{Dir: t.root()})
}

func (t *try) root() string { return filepath.Join(t.Dir, "repository") }

func (t *try) ask(ctx context.Context, request remote.Request) remote.Reply {
	request.Repository, request.Head = t.repository, t.attempt.Head
	reply, err := helpercall.Fetch[remote.Reply](ctx, remote.Verb, request)
	if err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	return reply
}

func (t *try) apply(ctx context.Context, skipsFailed bool) (verdict, error) {
	settings := t.repository.Settings
	client := t.client()
	defer client.Close()
	client.Context, client.Author, client.Fence = settings.Context, t.attempt.Commit.AsAuthor(), t.progress.fence()
	log := t.Log.WriterLevel(logrus.WarnLevel)
	defer func() { _ = log.Close() }() // it is a pipe
	paths := paths{root: t.root(), dir: settings.Path}
	change, err := client.ProposeDirectory(ctx, apps.ApplyRequest{
		Dir: filepath.Join(t.root(), settings.Path), Log: log,
		Commit: apps.Commit{ID: t.attempt.Head}, Origin: gitsource.Origin(settings.URL, settings.Path), Ancestry: t.ancestry, Source: t.source,
		Agreed: t.attempt.Agreed, SkipsFailed: skipsFailed,
		Prune: true, PruneOnly: slices.AppendSeq([]string{}, maps.Keys(t.progress.state().Groups)),
	})
	if err != nil {
		return paths.verdictOfPlan(err), nil
	}
	if err := t.progress.update(ctx, t.noteStart); err != nil {
		return verdict{}, err
	}
	return paths.verdictOfRun(change.Run(ctx)), nil
}

// noteStart comes BEFORE the first revision, so that a later commit can delete each group that this one may create.
func (t *try) noteStart(s *gitsource.State, d *gitsource.Details) {
	s.Attempt.Commit, s.Attempt.Files = t.attempt.Commit, t.files
	if s.Attempt.Outcome != gitsource.Delayed { // that problem lasts until the commit is through
		verdict{outcome: gitsource.Applying}.record(s, d)
	}
	if s.Groups == nil {
		s.Groups = map[string]string{}
	}
	for group := range t.files {
		if _, isKnown := s.Groups[group]; !isKnown {
			s.Groups[group] = ""
		}
	}
}

func (t *try) source(_ context.Context, group string, found apps.Source) (apps.Source, error) {
	t.files[group] = paths{root: t.root()}.shorten(found.Files[0])
	found.Checkout = t.root()
	return found, nil
}

func (t *try) ancestry(ctx context.Context, applied string) (plan.Ancestry, error) {
	if slices.Contains(t.parents, applied) {
		return plan.Ancestor, nil
	}
	reply := t.ask(ctx, remote.Request{Earlier: applied})
	switch {
	case reply.Failure != "":
		return plan.Unrelated, fmt.Errorf("cannot fetch the history: %s", reply.Failure)
	case reply.IsAncestor:
		return plan.Ancestor, nil
	case reply.IsDescendant:
		return plan.Descendant, nil
	}
	return plan.Unrelated, nil
}
