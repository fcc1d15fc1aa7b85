//go:build !client

package gitsync

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// A checkout is the files of a try's commit on this replica.
type checkout struct {
	Replica
	*Try
	parents []string
}

func (r Replica) fetchAndApply(ctx context.Context, store *clientv3.Client, t *Try) (Verdict, error) {
	r.Log = r.Log.WithField("commit", t.Attempt.Commit.Short())
	defer func() { _ = os.RemoveAll(r.Dir) }() // the next try removes it too
	c := checkout{Replica: r, Try: t}
	reply := c.fetch(ctx)
	if reply.Commit.ID != "" {
		t.Attempt.Commit, c.parents = reply.Commit, reply.Parents
	}
	if reply.Failure != "" {
		return verdictOfFetch(reply), nil
	}
	return c.apply(ctx, store)
}

func (c checkout) root() string { return filepath.Join(c.Dir, "repository") }

func (c checkout) fetch(ctx context.Context) remote.Reply {
	if err := os.RemoveAll(c.Dir); err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.MkdirAll(c.root(), 0o700); err != nil { // only root gets to the files
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.Chmod(c.root(), 0o755); err != nil { // as each directory in it, because a project may mount it
		return remote.Reply{Failure: err.Error()}
	}
	return c.ask(ctx, remote.Request{Dir: c.root()})
}

func (c checkout) ask(ctx context.Context, request remote.Request) remote.Reply {
	request.Repository, request.Head = c.Repository, c.Attempt.Head
	reply, err := helpercall.Fetch[remote.Reply](ctx, remote.Verb, request)
	if err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	return reply
}

func (c checkout) apply(ctx context.Context, store *clientv3.Client) (Verdict, error) {
	settings := c.Repository.Settings
	client := c.client(store)
	defer client.Close()
	client.Context, client.Author = settings.Context, c.Attempt.Commit.AsAuthor()
	log := c.Log.WriterLevel(logrus.WarnLevel)
	defer func() { _ = log.Close() }() // it is a pipe
	paths := paths{root: c.root(), dir: settings.Path}
	change, err := client.ProposeDirectory(ctx, apps.ApplyRequest{
		Dir: filepath.Join(c.root(), settings.Path), Log: log,
		Commit: apps.Commit{ID: c.Attempt.Head}, Origin: gitsource.Origin(settings.URL, settings.Path), Ancestry: c.ancestry, Source: c.source,
		Agreed: c.Attempt.Agreed, SkipsFailed: c.SkipsFailed,
		Prune: true, PruneOnly: c.Groups,
	})
	if err != nil {
		return paths.verdictOfPlan(err), nil
	}
	ctx, err = c.Start(ctx, store)
	if err != nil {
		return Verdict{}, err
	}
	return paths.verdictOfRun(change.Run(ctx)), nil
}

func (c checkout) source(_ context.Context, group string, found apps.Source) (apps.Source, error) {
	c.Files[group] = paths{root: c.root()}.shorten(found.Files[0])
	found.Checkout = c.root()
	return found, nil
}

func (c checkout) ancestry(ctx context.Context, applied string) (plan.Ancestry, error) {
	if slices.Contains(c.parents, applied) {
		return plan.Ancestor, nil
	}
	reply := c.ask(ctx, remote.Request{Earlier: applied})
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
