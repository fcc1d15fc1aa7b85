package run

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file takes the backup before an upgrade.

// SaveFirst takes the step of that name, and notes its snapshot in the cause of the wanted revision.
func (r Runner) SaveFirst(ctx context.Context, c *facts.Change, step plan.Step) error {
	name := c.Now.Name
	r.sayDetail(name + ": backing up " + english.WordSeries(step.Services, "and") + " first")
	result, err := r.saveWithEitherSettings(ctx, c, step)
	if err != nil {
		const format = "%s was left as it is, because the change cannot be undone and its backup has failed; fix that, or go on without one with --no-backup: %w"
		return fmt.Errorf(format, r.groups().Words.Subject(name), err)
	}
	for _, service := range step.Services {
		risk := plan.Risk{Kind: plan.BackupSkipped, Service: service}
		switch {
		case result.failures[service] != "":
			risk.Detail = "that has failed: " + result.failures[service]
		case result.skipped[service] != "":
			risk.Detail = fmt.Sprintf("%s; %s takes one", result.skipped[service], r.groups().Words.Quote("backup", name, service))
		default:
			continue
		}
		r.Warn(risk.Text(r.groups().Words, name))
	}
	result.noteIn(&c.Project.Draft.Cause, c.Now)
	return ctx.Err()
}

// Store stores the revision of an automatic update, whose caller has taken the step SaveFirst. It does not follow the rollout.
func (r Runner) Store(ctx context.Context, c *facts.Change, p plan.Plan) error {
	_, _, err := r.job(c, p).store(ctx)
	return err
}

// saveWithEitherSettings also tries the new backup settings, which may be what the change is to correct.
func (r Runner) saveWithEitherSettings(ctx context.Context, c *facts.Change, step plan.Step) (backup, error) {
	name, b := c.Now.Name, transfer.Backup{By: transfer.ByDeploy, Spares: step.Spares, SkipsDumps: step.SkipsDumps}
	needed := slices.DeleteFunc(slices.Clone(step.Services), func(service string) bool { return slices.Contains(step.Optional, service) })
	result, err := r.save(ctx, name, step.Services, b)
	failure := cmp.Or(err, result.failureOf(step.Services))
	b.Settings, b.Hidden = newSettings(c, step)
	mayHelp := failure != nil && len(b.Settings) > 0
	if mayHelp && !r.groups().IsDeployer() {
		r.sayf("%s: %v; trying again with the new settings", name, failure)
		result, err = r.save(ctx, name, step.Services, b)
	}
	err = cmp.Or(err, result.failureOf(needed))
	if err != nil && mayHelp && r.groups().IsDeployer() {
		err = fmt.Errorf("%w; that was with the settings in effect, and only an operator's deploy tries the new ones", err)
	}
	return result, err
}

// newSettings returns the backup settings that the wanted revision changes, by service, and their hidden values.
func newSettings(c *facts.Change, step plan.Step) (all map[string]project.Backup, hidden []string) {
	all = map[string]project.Backup{}
	for _, s := range c.Project.Only(step.Services) {
		now, _ := c.Now.Find(s.Name)
		settings, present := s.Tasks().Backup, now.Tasks().Backup
		if settings == nil || reflect.DeepEqual(settings, present) {
			continue
		}
		isAdditional := present.IsInherited || slices.Contains(step.Optional, s.Name)
		if isAdditional && settings.IsAtRest() && slices.Contains(step.Spares, s.Name) {
			continue
		}
		if present.IsInherited && !settings.IsInherited {
			settings.Image = new(s.Restic())
		}
		settings.Keep = nil // nothing expires by a revision that may never be stored
		all[s.Name], hidden = *settings, append(hidden, s.Hidden...)
	}
	return all, hidden
}

// noteIn names the earliest snapshot, with which a restore finds the others of its run.
func (b backup) noteIn(cause *project.Cause, now plan.State) {
	if len(b.snapshots) == 0 {
		return
	}
	first := slices.MinFunc(b.snapshots, func(a, b transfer.Snapshot) int { return a.Time.Compare(b.Time) })
	cause.Snapshot, cause.SavedAt = first.ID, first.Time
	isLeftOut := func(s plan.Service) bool { return s.Tasks().Backup != nil && !slices.Contains(b.saved, s.Name) }
	if slices.ContainsFunc(now.Services, isLeftOut) {
		cause.Saved = b.saved
	}
}

// wayBackToData continues the text of a failure, if a backup was taken first, or before the upgrade that a rollback takes back.
func wayBackToData(c *facts.Change) string {
	if c.WayBack != "" {
		return "; " + c.WayBack
	}
	d := c.Project.Draft
	if d.Cause.Snapshot == "" || c.Now.Name != d.Group {
		return ""
	}
	return "; " + plan.WayBackToData(c.Intent.Words, d.Group, d.Number, d.Cause)
}
