package facts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/app/client/plan"
	"github.com/corebox-os/corebox/pkg/internal/app/project"
)

// wantMove wants some services with their data on another node, and with them the services that share the data.
// Without names it takes all that have data.
func (r *Reader) wantMove(ctx context.Context, c *Change) error {
	name, names, to := c.Intent.Application, c.Intent.Services, c.Intent.Node
	p, err := r.Catalog.Current(ctx, name)
	if err != nil {
		return err
	}
	for _, s := range p.Services {
		if len(c.Intent.Services) == 0 && len(s.Data) > 0 && len(r.Catalog.NodesFor(p.Draft.Selector, p.Entry(s.Name).Placement)) < 2 {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		d, err := r.Catalog.Relocation(ctx, name, to)
		if err != nil {
			return err
		}
		return r.WantDraft(ctx, c, d)
	}
	if err := plan.CheckAtRest(r.Catalog.Words, name, r.Catalog.State().Status(name), r.Catalog.Groups[name].Latest()); err != nil {
		return err
	}
	names, err = p.WithSharers(names, c.Intent.Overrides.SplitData...)
	if err != nil {
		return err
	}
	from, err := r.ownerOf(p, names, to)
	if err != nil {
		return err
	}
	c.Moving = slices.DeleteFunc(names, func(name string) bool { return p.HasData(name) && p.Entry(name).Home != from })
	withData := slices.DeleteFunc(slices.Clone(c.Moving), func(name string) bool { return !p.HasData(name) })
	for _, s := range p.Only(withData) {
		c.Arrivals = append(c.Arrivals, plan.Arrival{Service: s.Name, Node: from.Node})
		if b := s.Tasks().Backup; b != nil && b.IsInDirectory() {
			const format = "the repository of service %s is the directory %s, which stays on %s; unless the nodes share it, copy it to %s before the next backup"
			r.Catalog.WarnOnce(name, fmt.Sprintf(format, s.Name, project.Redact(b.Repository, s.Hidden), from.Node, to))
		}
	}
	p.Draft.Note = fmt.Sprintf("move %s from %s to %s", strings.Join(c.Moving, ", "), from.Node, to)
	p.Draft.Cause = project.Cause{Verb: string(plan.Move), Services: c.Moving}
	if err := r.Catalog.Pin(&p, c.Moving, to); err != nil {
		return err
	}
	return r.wantArrivals(ctx, c, p, withData)
}

// ownerOf returns the node that has the data of some services.
func (r *Reader) ownerOf(p catalog.Project, names []string, to string) (from project.Home, err error) {
	departure := plan.Departure{To: to, HasBackups: len(p.WithBackups()) > 0, Loss: r.lossOf(p)}
	for _, name := range names {
		e := p.Entry(name)
		departure.Services = append(departure.Services, plan.Departing{
			Name: name, Home: e.Home, HasData: p.HasData(name), IsOnSeveralNodes: len(r.Catalog.NodesFor(p.Draft.Selector, e.Placement)) > 1,
			IsThere: e.Home == r.Catalog.HomeAt(to), IsLost: r.Catalog.IsLost(e.Home),
		})
	}
	from, err = departure.Source(r.Catalog.Words)
	if err != nil {
		return from, err
	}
	return from, r.Catalog.RequireUpdated(from.Node)
}
