//go:build !client

package provision

import (
	"context"
	"slices"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// This file is the part of a trial that concerns a project.Transaction. The trial's confirmation is its commit.

// startTransaction is startProjects for as long as the new version works on its data. The timer that reverts the trial is put
// off meanwhile, so that it still ends a trial whose process has died.
func (n *Node) startTransaction(ctx context.Context, t Trial, projects *helpercall.Session) error {
	ctx, cancel := context.WithTimeout(ctx, project.LongestTransaction)
	var timer sync.WaitGroup
	defer timer.Wait()
	defer cancel()
	timer.Go(func() {
		for clock.Sleep(ctx, t.Expiry/3) {
			n.warn(n.trialLocked(func() error { return n.putOffRevert(t) }))
		}
	})
	return n.startProjects(ctx, projects, false)
}

func (n *Node) putOffRevert(t Trial) error {
	state, err := n.trialState()
	if err != nil || !state.inPlace(t.ID, n.trialLog()) {
		return err
	}
	if err := n.stopTimer(); err != nil {
		return err
	}
	return n.startTimer(t.Expiry)
}

// closed returns those of some projects that let no client in.
func (n *Node) closed(groups []string) []string {
	return slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		return !entrance.IsClosed(projectdir.Local{Root: n.Root, Group: group})
	})
}

// openProjects follows a confirmation. noded repeats it while a project stays closed.
func (n *Node) openProjects() {
	state, _ := n.trialState() // it has just been read
	n.EndTransactions(n.closed(state.Projects))
}

// EndTransactions opens some projects whose transactions are confirmed, and starts their workers.
func (n *Node) EndTransactions(groups []string) {
	ctx, cancel := context.WithTimeout(context.Background(), restoreTimeout)
	defer cancel()
	if _, err := n.runProjects(ctx, project.Recreate, groups); err != nil {
		n.warn(err)
		n.retryProjects() // it may be open, with its workers still stopped
	}
}
