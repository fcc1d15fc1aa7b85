package run

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// This file upgrades a database to another major version. One revision stops the application. The next is a restore
// whose data the node makes from a dump. If that fails, a third starts the application as it was.

func (j job) convert(ctx context.Context, service string) error {
	if err := j.rehearse(ctx, service); err != nil {
		return fmt.Errorf("cannot upgrade the database of service %s, so nothing has changed: %w", service, err)
	}
	restart := j.groups().Words.Quote("start", j.name)
	j.sayf("%s: stopping; if this command is interrupted, %s starts the old version again", j.name, restart)
	stop, err := j.stopAll(ctx)
	if err == nil {
		err = j.Restore(ctx, j.Change, j.plan, func(stored rollout.Revision) error { return j.conclude(ctx, stored, true) })
	}
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		j.warnf("%s: if it is still stopped, %s starts the old version on its data", j.name, restart)
		return err
	}
	unstarted := j.groups().Refresh(ctx)
	if unstarted == nil && j.groups().InEffect(j.name).Digest != stop.Digest {
		return fmt.Errorf("%w%s", err, j.wayBackFromConversion())
	}
	if others := j.upgradedBeside(service); unstarted == nil && len(others) > 0 && j.groups().Groups[j.name].Latest().Number > stop.Number {
		const format = "%w; %s stays stopped, because %s may keep the new image, which could change the old database too; %s starts it all the same"
		return fmt.Errorf(format, err, j.name, english.WordSeries(others, "and"), restart)
	}
	if unstarted == nil {
		unstarted = j.startAgain(ctx)
	}
	if unstarted != nil {
		return fmt.Errorf("%w; the old version has its data, but %s has to start it: %w", err, restart, unstarted)
	}
	return fmt.Errorf("%w; the old version runs again on its data", err)
}

// upgradedBeside names the other services that get a new image on their data. A revert does not take that back once it has written.
func (j job) upgradedBeside(database string) []string {
	return j.Wanted.NamesWhere(func(s plan.Service) bool {
		now, exists := j.Now.Find(s.Name)
		return exists && s.Name != database && !s.Once && len(s.WrittenData()) > 0 && now.ImageDigest() != s.ImageDigest()
	})
}

// rehearse needs a claim, with which the node can get an image that was built.
func (j job) rehearse(ctx context.Context, service string) error {
	request, claim := j.Requests[service], transfer.Claim{Verb: string(plan.Restore), Author: j.Author}
	request.Verb = transfer.Rehearse
	return j.Writer.WithClaim(ctx, j.groups(), j.Status.Store, j.Project, []string{service}, claim, func(ctx context.Context, _ *catalog.HeldClaim) error {
		_, err := j.call(ctx, j.name, j.Project.Entry(service).DataNode.Node, request)
		return err
	})
}

// stopAll rolls out a revision without containers, and makes the wanted revision follow it.
func (j job) stopAll(ctx context.Context) (stop catalog.Draft, err error) {
	wanted := j.Project.Draft
	if err := j.groups().Reload(ctx, wanted); err != nil {
		return stop, err
	}
	stop, err = j.groups().Stopping(ctx, j.name, nil)
	if err != nil {
		return stop, err
	}
	stopping, err := j.planQuietly(ctx, stop)
	if err != nil {
		return stop, err
	}
	stored, isNew, err := stopping.store(ctx)
	if err != nil {
		return stop, err
	}
	stop.Revision = stored
	if err := stopping.conclude(ctx, stored, isNew); err != nil {
		return stop, err
	}
	wanted.Number, j.Now.Revision = stored.Number+1, stored // the plan has shown that revision
	if err := j.groups().Reload(ctx, wanted); err != nil {
		return stop, err
	}
	return stop, j.Reader.WantDraft(ctx, j.Change, wanted)
}

// startAgain leaves the services stopped that were so before.
func (j job) startAgain(ctx context.Context) error {
	names := j.Now.NamesWhere(func(s plan.Service) bool { return !s.IsStopped() && !s.Once })
	if len(names) == 0 {
		return nil
	}
	d, err := j.groups().Starting(ctx, j.name, names)
	if err != nil {
		return err
	}
	return j.runQuietly(ctx, d)
}

// wayBackFromConversion continues the text of a failure, if the new version is in effect.
func (j job) wayBackFromConversion() string {
	if j.groups().InEffect(j.name).Digest != j.Project.Draft.Digest {
		return ""
	}
	return fmt.Sprintf("; %s goes back to the old version and its data", j.groups().Words.Quote("restore", j.name, "--undo"))
}
