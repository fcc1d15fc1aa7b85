//go:build !client

package autoupdate

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file carries one update out, with the plan, the backup and the revision of a deploy.

// backupPatience bounds the backup before an update.
const backupPatience = time.Hour

var (
	// errUnsaved is a report that everybody can read.
	errUnsaved = errors.New("its tag has moved, and it is not updated, because the backup before that has failed or taken over an hour; 'appctl backup' shows why")
	// errTooEarly says that nothing but the time is in the way of an update.
	errTooEarly = errors.New("the update has to wait")
)

// An obstacle is why the plan of an update needs a person. Everybody can read it.
type obstacle string

func (o obstacle) Error() string { return notUpdated + string(o) }

// An update gives some services that have one tag its new image.
type update struct {
	group    string
	services []string
	image    project.Image
	// isOnData says that it has to be a transaction.
	isOnData bool
	// isTooEarly says that its delay or its window holds it up.
	isTooEarly bool
}

func (c tags) take(ctx context.Context, u update) error {
	if len(u.services) == 0 {
		return nil
	}
	r := c.runner(u.group)
	change, p, err := c.plan(ctx, r, u)
	if err != nil {
		return err
	}
	found, err := r.Reader.WithSteps(ctx, *change)
	if err != nil {
		return err
	}
	if why := found.WhyDataIsAtStake(); why != "" {
		return obstacle(why)
	}
	if why := p.WhyNotUnattended(); u.isOnData && why != "" {
		return obstacle(project.Redact(why, project.HiddenOf("", change.Project.Services...)))
	}
	if u.isTooEarly {
		return errTooEarly
	}
	if err := saveFirst(ctx, r, change, p); err != nil { // its public report cannot have the cause, which may quote the project
		c.replica.Log.WithField("group", u.group).WithError(err).Warn("cannot back up before an automatic update")
		return errUnsaved
	}
	if err := c.Reload(ctx, change.Project.Draft); err != nil {
		return err
	}
	if !c.mayUpdateUnattended(u.group) { // an operator has begun something during the backup
		return catalog.ErrStale
	}
	return r.Store(events.With(ctx, events.Event{Verb: "auto-update", Detail: strings.Join(u.services, " ")}), change, p)
}

// runner returns one that logs its progress.
func (c tags) runner(group string) run.Runner {
	log := c.replica.Log.WithField("group", group)
	status := &appstatus.Reader{Store: c.store, Access: c.replica.Access, Nodes: c.replica.Nodes}
	r := run.New(status, catalog.Writer{Store: c.store}, func(line string) { log.Info(line) }, func(line string) { log.Warn(line) })
	r.Reader.Catalog, r.Author = c.Catalog, project.AutoUpdateAuthor
	return r
}

// plan has the nodes' steps only for an update on data, because only they know who else can write to that.
func (c tags) plan(ctx context.Context, r run.Runner, u update) (*facts.Change, plan.Plan, error) {
	withImage := func(s project.Service) (project.Service, error) { return s.WithImage(u.image), nil }
	d, err := c.Edit(ctx, u.group, plan.AutoUpdate, autoUpdateNote+strings.Join(u.services, ", "), u.services, withImage)
	if err != nil {
		return nil, plan.Plan{}, err
	}
	change := &facts.Change{Intent: plan.Intent{Verb: plan.AutoUpdate, Application: u.group}}
	if err := r.Reader.WantDraft(ctx, change, d); err != nil {
		return nil, plan.Plan{}, err
	}
	read := r.Reader.ReadStates
	if u.isOnData {
		read = r.Reader.Observe
	}
	if err := read(ctx, change); err != nil {
		return nil, plan.Plan{}, err
	}
	return change, plan.Make(change.Facts, change.Intent), nil
}

func saveFirst(ctx context.Context, r run.Runner, c *facts.Change, p plan.Plan) error {
	for _, risk := range p.Risks {
		if risk.Kind == plan.BackupSkipped {
			r.Warn(risk.Text(r.Reader.Catalog.Words, p.Application))
		}
	}
	if p.Steps[0].Action != plan.SaveFirst {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, backupPatience)
	defer cancel()
	return r.SaveFirst(ctx, c, p.Steps[0])
}
