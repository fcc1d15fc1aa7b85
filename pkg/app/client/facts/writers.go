package facts

import (
	"cmp"
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file finds the services that have backups although they declare no data. See catalog.Catalog.PossibleWriters.

// findWriters asks the nodes which services have written to an undeclared mount, if the intent may take a backup.
func (r *Reader) findWriters(ctx context.Context, i plan.Intent) {
	mayBackUp := slices.Contains([]plan.Verb{plan.BackUp, plan.Deploy, plan.Apply, plan.Rollback}, i.Verb)
	if !mayBackUp || r.Catalog.Backups == nil || len(r.Catalog.InEffect(i.Application).Services) == 0 {
		return
	}
	p, err := r.Catalog.Current(ctx, i.Application)
	if err != nil { // ReadStates reports that
		return
	}
	var nodes []string
	for _, name := range r.Catalog.PossibleWriters(p) {
		nodes = append(nodes, r.Catalog.DataNodeOrSole(r.Catalog.InEffect(i.Application), name).Node)
	}
	var found []project.Stored
	for _, node := range slices.Compact(slices.Sorted(slices.Values(nodes))) {
		if r.Catalog.RequireUpdated(node) != nil { // it takes no backup now, and the plan says that it is down
			continue
		}
		stored, err := r.Cluster.StoredOn(ctx, i.Application, r.Catalog.Nodes[node])
		if err != nil {
			r.Catalog.WarnOnce(i.Application, "cannot tell which mounted files have changed on "+node+", so a backup may lack them: "+err.Error())
		}
		found = append(found, stored...)
	}
	r.Catalog.NoteStored(p, found)
}

// findPastWriters goes by the snapshots, because the data may be gone. A draft without a text stands for the revision in
// effect. names are the services that the operator has named, and to is the node that a restore is for, or "".
func (r *Reader) findPastWriters(ctx context.Context, d catalog.Draft, names []string, to string) error {
	p, err := r.projectOrCurrent(ctx, d)
	if err != nil || r.Catalog.Backups == nil {
		return err
	}
	for _, name := range r.Catalog.PossibleWriters(p) {
		entry := p.Entry(name)
		entry.DataNode.Node = cmp.Or(to, entry.DataNode.Node, r.Catalog.SoleNodeOf(p))
		node := r.readerOf(entry)
		all, err := r.list(ctx, p.WithWriter(name, r.Catalog.Backups), name, node)
		isWanted := len(names) == 0 || slices.Contains(names, name) // the others may have repositories of their own
		if err != nil && isWanted {
			return err
		}
		if slices.ContainsFunc(all, func(s transfer.Snapshot) bool { return cmp.Or(s.Tags...) == name }) {
			r.Catalog.AddWriters(d.Group, name)
		}
	}
	return nil
}

func (r *Reader) projectOrCurrent(ctx context.Context, d catalog.Draft) (catalog.Project, error) {
	if d.Text == nil {
		return r.Catalog.Current(ctx, d.Group)
	}
	return r.Catalog.ProjectOf(ctx, d)
}
