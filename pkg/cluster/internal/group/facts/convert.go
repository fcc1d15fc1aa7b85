package facts

import (
	"context"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/plan"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// wantConversion wants a draft with the data of one service in another major version of its database. Its revision
// counts as a restore, whose undoing brings back the present revision with the present data.
func (r *Reader) wantConversion(ctx context.Context, c *Change, d catalog.Draft) error {
	name := c.Intent.Database
	now, err := r.Catalog.Current(ctx, d.Group)
	if err != nil {
		return err
	}
	next, err := r.Catalog.ProjectOf(ctx, d)
	if err != nil {
		return err
	}
	if now.Index(name) < 0 || next.Index(name) < 0 || !now.HasData(name) {
		return fmt.Errorf("--upgrade-database: %s has no service %q that has data now, and stays", d.Group, name)
	}
	wanted := next.Services[next.Index(name)]
	if now.Services[now.Index(name)].ImageDigest() == wanted.ImageDigest() {
		r.warnf("%s: --upgrade-database has no effect, because service %s keeps its image", d.Group, name)
		return r.WantDraft(ctx, c, d)
	}
	home := now.Entry(name).Home
	if err := r.checkConvertible(ctx, c.Intent, home.Node); err != nil {
		return err
	}
	d.Note = "upgrade the database of " + name
	d.Cause = project.Cause{Verb: string(plan.Restore), Services: []string{name}, Displaced: r.Catalog.InEffect(d.Group).Number}
	d.Consents.Arriving = []string{name}
	c.Arrivals = []plan.Arrival{{Service: name, IsConverted: true}}
	c.Requests = map[string]transfer.Request{name: {Verb: transfer.Convert, Services: []project.Service{wanted}}}
	if err := r.WantDraft(ctx, c, d); err != nil {
		return err
	}
	if records.HomeIn(c.Project.Draft.Revision, name) != home {
		return fmt.Errorf("--upgrade-database: service %s would leave %s; move it before or after the upgrade", name, home.Node)
	}
	return nil
}

func (r *Reader) checkConvertible(ctx context.Context, i plan.Intent, node string) error {
	switch {
	case r.Catalog.IsDeployer():
		return errors.New("--upgrade-database needs the role operator")
	case i.NoWait:
		return errors.New("--upgrade-database has to wait for the rollout; leave --no-wait out")
	case node == "":
		return fmt.Errorf("--upgrade-database: service %s has data of its own on each node", i.Database)
	case r.Catalog.TakesNoBackups(node):
		return fmt.Errorf("the release of %s cannot upgrade a database; update that node first", node)
	}
	if _, err := r.Catalog.Stopping(ctx, i.Application, nil); err != nil {
		return err
	}
	return r.Catalog.RequireUpdated(node)
}
