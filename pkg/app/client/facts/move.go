package facts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// wantMove wants some services with their data on another node, and with them the services that share the data.
// Without names it takes all that have data.
func (r *Reader) wantMove(ctx context.Context, c *Change) error {
	name, names, to := c.Intent.Application, slices.Clone(c.Intent.Services), c.Intent.Node
	p, err := r.Catalog.Current(ctx, name)
	if err != nil {
		return err
	}
	dataNodes, err := r.findDataNodes(ctx, p)
	if err != nil {
		return err
	}
	for _, s := range p.Services {
		isOnOneNode := len(r.Catalog.NodesFor(p.Draft.Selector, p.Entry(s.Name).Placement)) < 2
		goesAlong := len(s.Data) == 0 && p.Draft.OnlyNode() != "" // such a project moves as a whole
		if dataNodes.has(s.Name) && isOnOneNode && (len(c.Intent.Services) == 0 || goesAlong) {
			names = append(names, s.Name)
		}
	}
	if len(names) == 0 {
		d, err := r.Catalog.Relocation(ctx, name, to)
		if err != nil {
			return err
		}
		d.Consents = c.Intent.Overrides
		return r.WantDraft(ctx, c, d)
	}
	if err := plan.CheckAtRest(r.Catalog.Words, name, r.Catalog.State().Status(name), r.Catalog.Groups[name].Latest()); err != nil {
		return err
	}
	names, err = p.WithSharers(names, c.Intent.Overrides.SplitData...)
	if err != nil {
		return err
	}
	from, err := r.ownerOf(p, dataNodes, names, to)
	if err != nil {
		return err
	}
	c.Moving = slices.DeleteFunc(names, func(name string) bool { return dataNodes.has(name) && dataNodes[name] != from })
	withData := slices.DeleteFunc(slices.Clone(c.Moving), func(name string) bool { return !dataNodes.has(name) })
	for _, s := range p.Only(withData) {
		c.Arrivals = append(c.Arrivals, plan.Arrival{Service: s.Name, Node: from.Node})
		if b := s.Tasks().Backup; b != nil && b.IsInDirectory() {
			const format = "the repository of service %s is the directory %s, which stays on %s; unless the nodes share it, copy it to %s before the next backup"
			r.Catalog.WarnOnce(name, fmt.Sprintf(format, s.Name, project.Redact(b.Repository, s.Hidden), from.Node, to))
		}
	}
	r.noteDisks(c, withData, from.Node)
	p.Draft.Note = fmt.Sprintf("move %s from %s to %s", strings.Join(c.Moving, ", "), from.Node, to)
	p.Draft.Cause = project.Cause{Verb: string(plan.Move), Services: c.Moving}
	if err := r.Catalog.Pin(&p, c.Moving, to); err != nil {
		return err
	}
	return r.wantArrivals(ctx, c, p, withData)
}

// noteDisks takes the services that move with their data, and the node that they leave.
func (r *Reader) noteDisks(c *Change, services []string, from string) {
	name, to := c.Intent.Application, c.Intent.Node
	moving := datarecord.Group{}
	for _, service := range services {
		moving[service] = r.Catalog.Places[from][name][service]
	}
	c.Notes = append(c.Notes, plan.NotesOnDisks(name, moving, to, r.Catalog.Places[to])...)
}

// dataNodesByService has a key for each service with data. Its value is zero if the service has no single data node.
type dataNodesByService map[string]project.DataNode

func (h dataNodesByService) has(service string) bool {
	_, has := h[service]
	return has
}

// findDataNodes also asks the nodes which services have written to an undeclared mount. See project.Service.UndeclaredMounts.
func (r *Reader) findDataNodes(ctx context.Context, p catalog.Project) (dataNodesByService, error) {
	dataNodes, stored := dataNodesByService{}, map[string][]project.Stored{}
	for _, s := range p.Services {
		if len(s.Data) > 0 {
			dataNodes[s.Name] = p.Entry(s.Name).DataNode
			continue
		}
		nodes := r.Catalog.NodesFor(p.Draft.Selector, p.Entry(s.Name).Placement)
		if !s.MayHaveData() || s.PerNode || len(nodes) != 1 || r.Catalog.RequireUpdated(nodes[0]) != nil { // the plan refuses to leave written files behind
			continue
		}
		node := nodes[0]
		if _, isAsked := stored[node]; !isAsked {
			found, err := r.Cluster.StoredOn(ctx, p.Draft.Group, r.Catalog.Nodes[node])
			if err != nil {
				return nil, fmt.Errorf("cannot tell which mounted files have changed on %s: %w", node, err)
			}
			stored[node] = found
		}
		isItsData := func(d project.Stored) bool {
			return d.Kind == project.Undeclared && !d.Leftover && slices.Contains(d.Services, s.Name)
		}
		if slices.ContainsFunc(stored[node], isItsData) {
			dataNodes[s.Name] = r.Catalog.DataNodeNamed(node)
		}
	}
	return dataNodes, nil
}

// ownerOf returns the node that has the data of some services.
func (r *Reader) ownerOf(p catalog.Project, dataNodes dataNodesByService, names []string, to string) (from project.DataNode, err error) {
	departure := plan.Departure{To: to, HasBackups: len(p.WithBackups()) > 0, Loss: r.lossOf(p)}
	for _, name := range names {
		e := p.Entry(name)
		departure.Services = append(departure.Services, plan.Departing{
			Name: name, DataNode: dataNodes[name], HasData: dataNodes.has(name), IsOnSeveralNodes: len(r.Catalog.NodesFor(p.Draft.Selector, e.Placement)) > 1,
			IsThere: dataNodes[name] == r.Catalog.DataNodeNamed(to), IsLost: r.Catalog.IsLost(dataNodes[name]),
		})
	}
	from, err = departure.Source(r.Catalog.Words)
	if err != nil {
		return from, err
	}
	return from, r.Catalog.RequireUpdated(from.Node)
}
