package facts

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file wants a group of a lost cluster. Its plan.GroupRecovery has chosen the snapshots, so no repository is listed. All
// definitions are the saved cluster's, and none is a snapshot's. See docs/adr/0153-restores.md.

func (r *Reader) wantSaved(ctx context.Context, c *Change) error {
	g := c.Intent.Saved
	d, err := r.Catalog.DraftSaved(ctx, g, c.Intent.Node)
	if err != nil {
		return err
	}
	c.Intent.Node, c.Intent.Overrides = "", g.Overrides
	d.Cause = project.Cause{Verb: string(plan.Deploy)}
	if !g.IsApplication() {
		return r.WantDraft(ctx, c, d)
	}
	restore := &restoration{Reader: r, change: c, group: g.Name, file: d}
	restore.project, err = r.Catalog.ProjectOf(ctx, d)
	if err != nil {
		return err
	}
	if err := restore.wantRecovery(ctx, g); err != nil {
		return err
	}
	c.Project.Draft.Cause.CopyOf = g.CopyOf
	return nil
}

func (r *restoration) wantRecovery(ctx context.Context, g *plan.GroupRecovery) error {
	r.restored = lists.Map(g.Sources, func(from plan.DataSource) string { return from.Service })
	if err := r.chooseNodes(ctx); err != nil {
		return err
	}
	sources := r.describeOutdated(ctx, g)
	r.skipPastMigrations(g, sources)
	if len(sources) == 0 {
		r.project.Draft.Skips = r.skips
		return r.WantDraft(ctx, r.change, r.project.Draft)
	}
	if err := r.completeWith(ctx, sources); err != nil {
		return err
	}
	r.noteVariables(sources)
	r.change.Requests = map[string]transfer.Request{}
	for _, from := range g.Sources {
		services, err := r.Catalog.WithAccess(ctx, cmp.Or(from.From, r.group), r.project.Only([]string{from.Service}))
		if err != nil {
			return err
		}
		if from.From == "" {
			r.noteOrigin(from.Service, from.Origin)
		}
		r.change.Requests[from.Service] = transfer.Request{
			Verb: transfer.Fetch, Services: services, Snapshot: from.ID, From: from.From, IsNamed: from.IsNamed,
			Listed: append(slices.Clone(from.Dumps), from.Snapshot),
		}
	}
	return nil
}

// describeOutdated reads what has written a snapshot only if that is not the saved revision, because each read takes a second.
func (r *restoration) describeOutdated(ctx context.Context, g *plan.GroupRecovery) (sources []source) {
	for _, from := range g.Sources {
		one := source{Snapshot: from.Snapshot, service: from.Service}
		if from.IsOutdated && slices.Contains(from.Paths, transfer.DefinitionPath) {
			var err error
			node := r.node(cmp.Or(from.From, r.group), r.project.Entry(from.Service).DataNode.Node)
			one.written, err = node.Definition(ctx, r.project.Services[r.project.Index(from.Service)], from.ID)
			if err != nil {
				r.Warn(fmt.Sprintf("%s: cannot read which definitions have written the snapshot %.8s, so all migrations run: %v", r.group, from.ID, err))
			}
		}
		sources = append(sources, one)
	}
	return sources
}

// skipPastMigrations lets a migration run only if some of the data has not seen it.
func (r *restoration) skipPastMigrations(g *plan.GroupRecovery, sources []source) {
	for _, s := range r.project.Services {
		hasRun := !g.Migrates
		for i, from := range sources {
			old, isRecorded := from.recorded(s.Name)
			hasSameDefinition := from.written != nil && slices.ContainsFunc(from.written.Manifest.Services, func(e project.Entry) bool {
				return e.DefinitionID == r.project.Entry(s.Name).DefinitionID // also if it ran on another node, so that the snapshot lacks its definition
			})
			if g.Sources[i].IsOutdated && !hasSameDefinition && (!isRecorded || !old.HasSameCode(s)) {
				hasRun = false
			}
		}
		if s.Once && (hasRun || slices.Contains(g.Held, s.Name)) {
			r.skip(s.Name)
		}
	}
}
