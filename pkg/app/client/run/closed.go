package run

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/advice"
)

// This file is for the time in which a transaction keeps an application closed.

const (
	// firstReport is longer than most upgrades are closed. Each later pause is as long as the wait so far, up to longestPause.
	firstReport  = 10 * time.Second
	longestPause = time.Minute
	waitPoll     = 2 * time.Second
	waitTimeout  = 10 * time.Second
)

// showWait says why the application is still closed, until stop is called.
func (j job) showWait(ctx context.Context) (stop func()) {
	if j.plan.Transaction.Node == "" {
		return func() {}
	}
	node := j.groups().Nodes[j.plan.Transaction.Node]
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		report := waitReport{words: j.Intent.Words.OfAppctl(), name: j.name}
		for clock.Sleep(ctx, waitPoll) {
			w, _ := nodeapi.Wait.Value(ctx, j.Status.Nodes, node, waitTimeout, nodeapi.Group{Name: j.name}) // the rollout reports a node that is away
			for _, line := range report.news(w) {
				j.Say(line)
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

// A waitReport turns the waits of one transaction into few lines.
type waitReport struct {
	words advice.Words
	name  string
	said  entrance.Wait
}

func (r *waitReport) news(w entrance.Wait) (lines []string) {
	pause := min(max(r.said.Elapsed, firstReport), longestPause)
	if w.Elapsed < r.said.Elapsed+pause {
		return nil
	}
	for _, line := range slices.Compact(slices.Clone(w.Lines)) {
		if !slices.Contains(r.said.Lines, line) {
			lines = append(lines, "  "+line)
		}
	}
	if len(lines) == 0 && w.Reason == r.said.Reason {
		return nil
	}
	heading := fmt.Sprintf("%s: still closed after %s, because %s", r.name, span.Format(w.Elapsed.Round(time.Second)), w.Reason)
	if r.said.Reason == "" {
		heading += fmt.Sprintf("; %s opens it now, and %s goes back", r.words.Quote("open", r.name), r.words.Quote("rollback", r.name))
	}
	r.said = w
	return slices.Insert(lines, 0, heading)
}

// OpenNow ends the wait of a transaction, and follows its rollout. The new version stays, unless it has failed by then.
func (r Runner) OpenNow(ctx context.Context, name string) error {
	now, err := records.Load(ctx, r.Status.Store, false)
	if err != nil {
		return err
	}
	if _, exists := now.Rollouts[name]; !exists {
		return records.UnknownError(name)
	}
	status := now.State().Status(name)
	applying := status.With(rollout.Applying)
	if !status.IsTransaction || status.Phase != rollout.Rolling || len(applying) == 0 {
		return fmt.Errorf("%s is not waiting for a new version: %s", name, status.Summary())
	}
	if _, err := nodeapi.OpenNow.AskOne(ctx, r.Status.Nodes, now.Nodes[applying[0]], waitTimeout, nodeapi.Group{Name: name}); err != nil {
		return fmt.Errorf("%s: %w", applying[0], err)
	}
	r.sayf("%s: opens with revision %d once all its services have started; its data then no longer goes back", name, status.Target.Number)
	return r.Follow(ctx, name, status.Target.Number)
}
