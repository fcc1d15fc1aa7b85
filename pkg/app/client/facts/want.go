package facts

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Want returns a Change with the state that a verb asks for. Observe adds the other facts.
func (r *Reader) Want(ctx context.Context, i plan.Intent) (*Change, error) {
	c := &Change{Intent: i}
	if err := r.requireApplication(i); err != nil {
		return nil, err
	}
	if i.Saved != nil {
		return c, r.wantSaved(ctx, c)
	}
	switch i.Verb {
	case plan.BackUp:
		return c, r.wantBackup(ctx, c)
	case plan.RunJob:
		return c, r.wantJob(ctx, c)
	case plan.Restore, plan.Undo:
		d, err := r.SourceOfRestore(ctx, i)
		if err != nil {
			return nil, err
		}
		return c, r.WantRestore(ctx, c, d)
	case plan.Move:
		return c, r.wantMove(ctx, c)
	case plan.Resettle:
		return c, r.wantResettlement(ctx, c)
	}
	if i.MoveIn.Host != "" {
		return c, r.wantMoveIn(ctx, c)
	}
	d, err := r.draft(ctx, c)
	if err != nil {
		return nil, err
	}
	d.TakeOptions(i.Rollout)
	if i.Database != "" {
		return c, r.wantConversion(ctx, c, d)
	}
	return c, r.WantDraft(ctx, c, d)
}

// WantDraft makes a draft the wanted state. It refuses one that cannot work on the cluster's nodes.
func (r *Reader) WantDraft(ctx context.Context, c *Change, d catalog.Draft) error {
	d, err := r.Catalog.Place(ctx, d)
	if err != nil {
		return err
	}
	if err := r.Catalog.Check(ctx, d); err != nil {
		return err
	}
	c.IsRevision, c.Project = true, catalog.Project{Draft: d}
	if project.IsManifest(d.Text) {
		c.Project, err = r.Catalog.ProjectOf(ctx, d)
	}
	return err
}

// draft is for the verbs that only store a revision.
func (r *Reader) draft(ctx context.Context, c *Change) (d catalog.Draft, err error) {
	i := c.Intent
	switch i.Verb {
	case plan.Deploy:
		return r.readSource(ctx, i)
	case plan.Apply:
		return r.declared, r.Catalog.Reload(ctx, r.declared)
	case plan.Rollback:
		return r.earlier(ctx, c)
	case plan.Stop:
		return r.Catalog.Stopping(ctx, i.Application, i.Services)
	case plan.Start:
		return r.Catalog.Starting(ctx, i.Application, i.Services)
	case plan.Scale:
		return r.Catalog.Scaling(ctx, i.Application, i.Replicas)
	case plan.Remove:
		return r.Catalog.Deletion(i.Application)
	case plan.SetProxy:
		return r.Catalog.DraftProxy(ctx, i.Proxy, nil, io.Discard)
	case plan.Rename:
		c.Former, d, err = r.Catalog.Renaming(ctx, i.Application, i.NewName, i.Source)
		return d, err
	}
	return d, fmt.Errorf("cannot plan the unknown verb %q", i.Verb)
}

// requireApplication keeps appctl from the groups that configure nodes.
func (r *Reader) requireApplication(i plan.Intent) error {
	needsIt := slices.Contains([]plan.Verb{plan.Rollback, plan.Stop, plan.Start, plan.Scale, plan.Remove, plan.Move}, i.Verb)
	if i.Words.OfNodectl || !needsIt {
		return nil
	}
	history, _, err := r.Catalog.History(i.Application)
	if err != nil {
		return err
	}
	for _, revision := range slices.Backward(append(slices.Clone(history.Revisions), r.Catalog.InEffect(i.Application))) {
		if len(revision.Services) > 0 {
			return nil
		}
		if revision.Digest != "" {
			break
		}
	}
	return records.UnknownError(i.Application)
}

// readSource drafts a revision from the operator's files. Without any, the config in effect stays.
func (r *Reader) readSource(ctx context.Context, i plan.Intent) (d catalog.Draft, err error) {
	name, now := i.Application, r.Catalog.InEffect(i.Application)
	switch {
	case len(i.Source.Files) == 0 && now.Digest == "":
		return d, cli.Usagef("missing config: give -f FILE, or -f - for standard input")
	case len(i.Source.Files) == 0:
		if !i.DryRun {
			r.Say(fmt.Sprintf("%s: keeping the config of revision %d", name, now.Number))
		}
		d = r.Catalog.Draft(name, nil)
		d.Text, err = r.Catalog.Document(ctx, name, now)
		d.Digest = now.Digest
	case i.Words.OfNodectl:
		d, err = r.Catalog.Read(ctx, name, i.Source)
	default:
		d, err = r.Catalog.ReadApplication(ctx, name, i.Source, i.Node, i.Overrides)
		if err == nil && !i.ChangesEnvFile {
			err = r.Catalog.CheckEnvFile(ctx, d)
		}
		if err == nil {
			r.Catalog.WarnOfTried(ctx, d)
		}
	}
	d.Consents = i.Overrides
	return d, err
}

// earlier drafts a rollback. A rollback by appctl passes over stops and moves, and leaves the application on its node.
func (r *Reader) earlier(ctx context.Context, c *Change) (d catalog.Draft, err error) {
	i := c.Intent
	if i.Revision == 0 && !i.Words.OfNodectl {
		d, err = r.Catalog.Undeploy(ctx, i.Application)
	} else {
		d, err = r.Catalog.Rollback(ctx, i.Application, i.Revision)
	}
	if err != nil {
		return d, err
	}
	d.Consents = i.Overrides
	r.noteSnapshot(ctx, c, d)
	if i.Words.OfNodectl {
		return d, nil
	}
	return r.Catalog.KeepNode(ctx, d)
}

// noteSnapshot names the snapshot that was taken before the first upgrade that a rollback takes back.
func (r *Reader) noteSnapshot(ctx context.Context, c *Change, target catalog.Draft) {
	if last := r.Catalog.Rollouts[target.Group]; last.IsTransaction && last.Phase != rollout.Done && last.Stable.Digest == target.Digest {
		if last.Phase == rollout.Rolling {
			c.notef("%s: its upgrade is given up, and the node puts the data back as it was before, unless the new version has opened by then", target.Group)
		}
		return
	}
	number, cause := r.Catalog.FirstSaved(ctx, target.Group, target.Revision, target.Cause)
	c.WayBack = plan.WayBackToData(c.Intent.Words, target.Group, number, cause)
	if c.WayBack != "" {
		c.notef("%s: a rollback leaves the data as it is; %s", target.Group, c.WayBack)
	}
}

// Declare makes a draft from a directory what an intent with the verb Apply wants for its group.
func (r *Reader) Declare(d catalog.Draft) { r.declared = d }

func (r *Reader) wantBackup(ctx context.Context, c *Change) (err error) {
	name := c.Intent.Application
	c.Project, c.Saves, err = r.withBackups(ctx, catalog.Draft{Group: name}, c.Intent.Services)
	if err != nil {
		r.warnOfUnsaved(ctx, name)
		return err
	}
	return plan.Definitions{Application: name, Services: c.Project.Only(c.Saves)}.CheckSavable(r.Catalog.Words)
}

// warnOfUnsaved is for a backup that is refused, and so has no plan to name the data without one.
func (r *Reader) warnOfUnsaved(ctx context.Context, name string) {
	reports, _ := r.Catalog.Reports(ctx, name) // the refusal is what counts
	for _, report := range reports {
		for _, place := range report.Unsaved {
			if !slices.Contains(report.Excluded, place) {
				r.Warn(plan.Risk{Kind: plan.DataUnsaved, Service: report.Service, Object: place}.Text(r.Catalog.Words, name))
			}
		}
	}
}

func (r *Reader) wantJob(ctx context.Context, c *Change) (err error) {
	c.Project, err = r.Catalog.Current(ctx, c.Intent.Application)
	if err != nil {
		return err
	}
	c.Jobs = c.Intent.Services
	return plan.Definitions{Application: c.Intent.Application, Services: c.Project.Services}.CheckJobs(r.Catalog.Words, c.Jobs)
}

// wantArrivals is WantDraft for a project in which some services get their data from elsewhere. The stable revision's
// migrations have run on that data, so they do not run again, unless it is another application's.
func (r *Reader) wantArrivals(ctx context.Context, c *Change, p catalog.Project, arriving []string) error {
	stable, err := r.Catalog.Manifest(ctx, p.Draft.Group, r.Catalog.Rollouts[p.Draft.Group].Stable)
	if err != nil {
		return err
	}
	if catalog.HaveSameDefinitions(stable, p.Manifest) && c.Intent.Restore.From == "" {
		for _, e := range stable.Services {
			p.Draft.Skips = append(p.Draft.Skips, e.Name)
		}
	}
	if c.Intent.Node != "" && p.Draft.OnlyNode() == "" {
		c.notef("%s: before the next deploy, make sure that the constraints in the Compose file match %s", p.Draft.Group, c.Intent.Node)
	}
	p.Draft.Consents = c.Intent.Overrides
	p.Draft.Consents.Arriving = arriving
	return r.WantDraft(ctx, c, p.Draft)
}
