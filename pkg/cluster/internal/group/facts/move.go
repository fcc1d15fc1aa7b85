package facts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/plan"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// wantMove wants some services with their data on another node, and with them those that share the data.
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
	if status := r.Catalog.State().Status(name); !status.Settled() || !status.Target.Is(r.Catalog.Groups[name].Latest()) {
		return fmt.Errorf("%s is in a rollout; wait for its end, which %s shows", r.Catalog.Words.Subject(name), r.Catalog.Words.Quote("status", name))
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
	for _, name := range names {
		home := p.Entry(name).Home
		switch nodes := r.Catalog.NodesFor(p.Draft.Selector, p.Entry(name).Placement); {
		case !p.HasData(name) && len(nodes) > 1:
			return from, fmt.Errorf("service %s runs on several nodes, and cannot be moved; give it the constraints of the service whose data it mounts, or 'x-corebox: {volumes: per-node}' to leave it behind", name)
		case !p.HasData(name), home == r.Catalog.HomeAt(to):
		case from != project.Home{} && from != home:
			return from, fmt.Errorf("the services have data on %s and on %s; move them one after the other", from.Node, home.Node)
		default:
			from = home
		}
	}
	switch {
	case !slices.ContainsFunc(names, p.HasData):
		return from, fmt.Errorf("service %s has no data; change its constraints to move it", names[0])
	case from == project.Home{}:
		return from, fmt.Errorf("service %s is on %s already", names[0], to)
	case r.Catalog.IsLost(from) && len(p.WithBackups()) == 0:
		return from, fmt.Errorf("the data is on %s, which is down or gone, and has no backup; %s", from.Node, r.adviseOnLoss(p, to))
	case r.Catalog.IsLost(from):
		return from, fmt.Errorf("the data is on %s, which is down or gone; restore a backup with %s, or wait for that node", from.Node, r.Catalog.Words.Quote("restore", p.Draft.Group, names[0], "--to", to))
	}
	return from, r.Catalog.RequireUpdated(from.Node)
}
