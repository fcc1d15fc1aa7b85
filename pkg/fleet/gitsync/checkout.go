//go:build !client

package gitsync

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// A checkout is the files of a try's commit on this replica.
type checkout struct {
	Replica
	try
	parents []string
}

func (c checkout) remove() { _ = os.RemoveAll(c.Dir) } // the next try removes it too

func (c checkout) root() string { return filepath.Join(c.Dir, "repository") }

func (c checkout) fetch(ctx context.Context, since string) remote.Reply {
	if err := os.RemoveAll(c.Dir); err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.MkdirAll(c.root(), 0o700); err != nil { // only root gets to the files
		return remote.Reply{Failure: err.Error()}
	}
	if err := os.Chmod(c.root(), 0o755); err != nil { // as each directory in it, because a project may mount it
		return remote.Reply{Failure: err.Error()}
	}
	return c.ask(ctx, remote.Request{Dir: c.root(), Since: since})
}

func (c checkout) ask(ctx context.Context, request remote.Request) remote.Reply {
	request.Repository, request.Head = c.Repository, c.Attempt.Head
	if c.Fetch != nil {
		return c.Fetch(ctx, request)
	}
	reply, err := helpercall.Fetch[remote.Reply](ctx, remote.Verb, request)
	if err != nil {
		return remote.Reply{Failure: err.Error()}
	}
	return reply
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
