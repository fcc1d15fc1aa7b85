// Package checkout fetches a commit, verifies its signature, and writes its files, all within limits. It is the only package that links
// go-git, and it runs in the helper process, for package gitsync. No path and no link that it writes leads out of its directory.
package checkout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// An invalid is a fault of the commit, which no second try would repair.
type invalid struct {
	file string
	error
}

// Serve answers a request.
func Serve(ctx context.Context, request remote.Request) (reply remote.Reply) {
	var err error
	if request.Earlier != "" {
		reply, err = relate(ctx, request)
	} else {
		reply, err = checkOut(ctx, request)
	}
	if err == nil {
		return reply
	}
	fault, isInvalid := errors.AsType[invalid](err)
	reply.Failure, reply.IsInvalid, reply.File = plain(err.Error(), 400), isInvalid || isTooLarge(err), plain(fault.file, 400)
	reply.RetryAfter = remote.RetryAfter(err)
	return reply
}

func isTooLarge(err error) bool {
	return errors.Is(err, remote.ErrTooLarge) || errors.Is(err, errUnpacked) || errors.Is(err, errTooMany)
}

func checkOut(ctx context.Context, request remote.Request) (reply remote.Reply, err error) {
	objects, err := fetchSnapshot(ctx, request)
	if err != nil {
		return reply, err
	}
	commit, err := object.GetCommit(objects, plumbing.NewHash(request.Head))
	if err != nil {
		return reply, fmt.Errorf("cannot read the commit: %w", err)
	}
	reply.Commit = describe(commit)
	for _, parent := range commit.ParentHashes {
		reply.Parents = append(reply.Parents, parent.String())
	}
	err = verify(commit, request.Repository.Settings.Signers, time.Now())
	if errors.Is(err, errAhead) { // time repairs that
		return reply, err
	}
	if err != nil {
		return reply, invalid{error: err}
	}
	if err := writeTree(ctx, objects, commit.TreeHash, request.Dir, request.Repository.Settings.Path); err != nil {
		return reply, err
	}
	reply.Changes = changesSince(ctx, request, commit)
	return reply, nil
}

func describe(commit *object.Commit) gitsource.Commit {
	subject, _, _ := strings.Cut(commit.Message, "\n")
	return gitsource.Commit{ID: commit.Hash.String(), Author: plain(commit.Author.Email, 64), Subject: plain(subject, 72)}
}

// relate says neither if the history between the commits exceeds the limits.
func relate(ctx context.Context, request remote.Request) (remote.Reply, error) {
	if !plumbing.IsHash(request.Earlier) { // a deployer can record any text, and the server would refuse it for good
		return remote.Reply{}, nil
	}
	h, err := fetchHistory(ctx, request.Repository, request.Head, request.Earlier)
	if isTooLarge(err) {
		return remote.Reply{}, nil
	}
	if err != nil {
		return remote.Reply{}, err
	}
	if len(h.commits) == 0 { // the server thinks that whoever has the earlier commit has this one too
		return remote.Reply{IsDescendant: true}, nil
	}
	earlier := plumbing.NewHash(request.Earlier)
	return remote.Reply{IsAncestor: h.children[earlier] > 0}, nil
}

// plain returns a text of the repository as one short line that cannot steer a terminal.
func plain(text string, limit int) string {
	printable := func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}
	return fmt.Sprintf("%.*s", limit, strings.Map(printable, strings.TrimSpace(text)))
}
