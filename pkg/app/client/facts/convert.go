package facts

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/project"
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
	conversion := plan.Conversion{HasData: now.Index(name) >= 0 && next.Index(name) >= 0 && now.HasData(name), IsDeployer: r.Catalog.IsDeployer()}
	var wanted project.Service
	var dataNode project.DataNode
	if conversion.HasData {
		wanted, dataNode = next.Services[next.Index(name)], now.Entry(name).DataNode
		conversion.KeepsImage = now.Services[now.Index(name)].ImageDigest() == wanted.ImageDigest()
		conversion.Node = dataNode.Node
	}
	if err := conversion.Check(c.Intent); err != nil {
		return err
	}
	if conversion.KeepsImage {
		r.warnf("%s: --upgrade-database has no effect, because service %s keeps its image", d.Group, name)
		return r.WantDraft(ctx, c, d)
	}
	if _, err := r.Catalog.Stopping(ctx, c.Intent.Application, nil); err != nil {
		return err
	}
	if err := r.Catalog.RequireUpdated(dataNode.Node); err != nil {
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
	return conversion.CheckStays(c.Intent, dataNode, records.DataNodeIn(c.Project.Draft.Revision, name))
}
