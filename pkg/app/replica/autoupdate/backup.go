//go:build !client

package autoupdate

import (
	"context"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// saverOn returns a saver that logs its progress.
func saverOn(nodes nodeapi.Transport, log *logrus.Entry) saver {
	return func(ctx context.Context, groups *catalog.Catalog, d catalog.Draft) (project.Cause, error) {
		log := log.WithField("group", d.Group)
		say, warn := func(line string) { log.Info(line) }, func(line string) { log.Warn(line) }
		r := run.New(&appstatus.Reader{Nodes: nodes}, catalog.Writer{}, say, warn) // a backup stores nothing
		r.Reader.Catalog = groups
		cause, err := saveBeforeUpdate(ctx, r, d)
		if err != nil { // its public report cannot have the cause, which may quote the project
			log.WithError(err).Warn("cannot back up before an automatic update")
		}
		return cause, err
	}
}

// saveBeforeUpdate takes the backups that a deploy of an automatic update's draft would, and returns its cause.
func saveBeforeUpdate(ctx context.Context, r run.Runner, d catalog.Draft) (project.Cause, error) {
	c := &facts.Change{Intent: plan.Intent{Verb: plan.AutoUpdate, Application: d.Group}}
	if err := r.Reader.WantDraft(ctx, c, d); err != nil {
		return d.Cause, err
	}
	if err := r.Reader.ReadStates(ctx, c); err != nil {
		return d.Cause, err
	}
	p := plan.Make(c.Facts, c.Intent)
	for _, risk := range p.Risks {
		if risk.Kind == plan.BackupSkipped {
			r.Warn(risk.Text(r.Reader.Catalog.Words, d.Group))
		}
	}
	if p.Steps[0].Action != plan.SaveFirst {
		return d.Cause, nil
	}
	err := r.SaveFirst(ctx, c, p.Steps[0])
	return c.Project.Draft.Cause, err
}
