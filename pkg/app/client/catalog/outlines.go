package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An Outline asks one node what a draft would run into there.
type Outline struct {
	Node    registry.Node
	Request *project.Outline // nil if the node is down
}

// Outlines returns an outline for each node that would run or lose services of a Compose project.
func (c *Catalog) Outlines(ctx context.Context, d Draft) (outlines []Outline, err error) {
	d, err = c.Place(ctx, d)
	if err != nil {
		return nil, err
	}
	services, err := c.servicesOf(ctx, d.Group, d.Text)
	if err != nil {
		return nil, err
	}
	byNode := map[string]project.Outline{}
	for name, p := range c.Progress {
		_, isUp := c.Live[name]
		if isUp && !p.Held[d.Group].IsZero() && len(services) > 0 { // it may lose all its services
			byNode[name] = project.Outline{}
		}
	}
	m, _ := project.ParseManifest(d.Text) // without one there are no services
	redis := map[string]*project.RedisStorage{}
	for i, s := range services {
		if storage := s.RedisStorage(); storage != nil {
			redis[s.Name] = storage
		}
		outlined, nodes := s.Outlined(), c.NodesFor(d.Selector, d.Services[i])
		for _, name := range nodes {
			o := byNode[name]
			o.Services = append(o.Services, outlined)
			if m.Services[i].IsSkipped {
				o.Skipped = append(o.Skipped, s.Name)
			}
			if m.Services[i].Balanced {
				o.Balanced = append(o.Balanced, s.Name)
			}
			byNode[name] = o
		}
		for _, name := range c.leftFor(d.Group, s, nodes) {
			o := byNode[name]
			o.Leaving = append(o.Leaving, s.Name)
			byNode[name] = o
		}
	}
	returning := c.returning(ctx, d)
	for _, name := range slices.Sorted(maps.Keys(byNode)) {
		var request *project.Outline
		if _, online := c.Live[name]; online {
			o := byNode[name]
			o.Consents, o.Steps, o.Document, o.Returning, o.Postgres = d.Consents, true, d.Digest, returning, d.Postgres
			o.Redis = redis
			request = &o
		}
		outlines = append(outlines, Outline{c.Nodes[name], request})
	}
	return outlines, nil
}

// CheckUnasked refuses a draft that takes a service away from files that it may have written, on nodes that have not
// answered their Outline or have left the cluster. A service whose data arrives is exempt.
func (c *Catalog) CheckUnasked(ctx context.Context, d Draft, unasked []string) error {
	before := slices.DeleteFunc(slices.Clone(c.ServicesAt(ctx, d.Group, c.Rollouts[d.Group].Goal())), func(s project.Service) bool {
		mayBeLeft := len(unasked) > 0 || c.runsNowhere(d.Group, s)
		isExempt := slices.Contains(d.Consents.EmptyVolumes, s.Name) || slices.Contains(d.Consents.Arriving, s.Name)
		return !mayBeLeft || isExempt || len(s.WritableFiles()) == 0
	})
	if len(before) == 0 {
		return nil
	}
	placed, err := c.Place(ctx, d)
	if err != nil {
		return err
	}
	for _, s := range before {
		at := slices.IndexFunc(placed.Services, func(p project.Placement) bool { return p.Name == s.Name })
		if at < 0 {
			continue
		}
		if err := c.checkLeaving(ctx, d, s, c.NodesFor(placed.Selector, placed.Services[at]), unasked); err != nil {
			return err
		}
	}
	return nil
}

// checkLeaving takes the nodes that a service with writable files would have. A backup shows that it has written to them.
// Without one, a restore of other services goes on, because that is the way to do without a node.
func (c *Catalog) checkLeaving(ctx context.Context, d Draft, s project.Service, nodes, unasked []string) error {
	left := slices.DeleteFunc(c.leftFor(d.Group, s, nodes), func(node string) bool { return !slices.Contains(unasked, node) })
	saved, err := c.BackupOfFiles(ctx, d.Group, s)
	if err != nil {
		return err
	}
	files, withoutThem := strings.Join(s.WritableFiles(), ", "), "start from the project's files with --empty-volumes "+s.Name
	isNodeLost := len(left) > 0 || c.runsNowhere(d.Group, s)
	startsElsewhere := len(nodes) > 0 && !slices.Contains(nodes, saved.Node)
	switch {
	case !saved.Snapshot.IsZero() && isNodeLost && startsElsewhere:
		const format = "service %s has written to %s on %s, and would start on %s without that; restore the whole application with %s, which gets its backup of %s unless you add --snapshot, or %s"
		restore := c.Words.OfAppctl().Quote("restore", d.Group, "--to", "NODE")
		return fmt.Errorf(format, s.Name, files, saved.Node, strings.Join(nodes, ", "), restore, runs.Format(saved.Snapshot), withoutThem)
	case len(left) > 0 && len(d.Consents.Arriving) == 0:
		return fmt.Errorf("service %s would leave %s, which cannot be asked whether it wrote to %s; bring that node back, or %s", s.Name, left[0], files, withoutThem)
	}
	return nil
}

// BackupOfFiles returns the last backup of a service whose only data is in the project's files that it has written to.
// It returns the zero value for any other service.
func (c *Catalog) BackupOfFiles(ctx context.Context, group string, s project.Service) (runs.Saved, error) {
	if len(s.Data) > 0 || len(s.WritableFiles()) == 0 {
		return runs.Saved{}, nil
	}
	last, err := runs.Task{Group: group, Service: s.Name}.Read(ctx, c.snapshot)
	if err != nil || len(last.Data) == 0 {
		return runs.Saved{}, err
	}
	return last.Saved, nil
}

// runsNowhere reports whether no node matches a service any more, as after the removal of its node.
func (c *Catalog) runsNowhere(group string, s project.Service) bool {
	goal := c.Rollouts[group].Goal()
	at := slices.IndexFunc(goal.Services, func(p project.Placement) bool { return p.Name == s.Name })
	return at >= 0 && len(c.NodesFor(goal.Selector, goal.Services[at])) == 0
}

// leftFor returns the nodes that a service has now, if it would leave them all for others.
func (c *Catalog) leftFor(group string, s project.Service, nodes []string) []string {
	goal := c.Rollouts[group].Goal()
	at := slices.IndexFunc(goal.Services, func(p project.Placement) bool { return p.Name == s.Name })
	if at < 0 || s.Once || s.PerNode {
		return nil
	}
	before := c.NodesFor(goal.Selector, goal.Services[at])
	if slices.ContainsFunc(before, func(name string) bool { return slices.Contains(nodes, name) }) {
		return nil
	}
	return before
}

// FormerNodes returns the live nodes that some revision of a Compose group has selected, and that do not have the group.
func (c *Catalog) FormerNodes(group string) (nodes []registry.Node) {
	for name, n := range c.Nodes {
		wasSelected := slices.ContainsFunc(c.Groups[group].Revisions, func(r rollout.Revision) bool { return len(r.Services) > 0 && !r.For(n.Labels).IsZero() })
		if _, isUp := c.Live[name]; isUp && wasSelected && c.Progress[name].Held[group].IsZero() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
