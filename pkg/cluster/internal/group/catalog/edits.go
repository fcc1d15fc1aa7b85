package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// This file drafts the revisions that change a project without its files. They run no migration.

// edit applies a change to some services of the revision in effect, or to all.
func (c *Catalog) edit(ctx context.Context, group, note string, names []string, change func(project.Service) (project.Service, error)) (Draft, error) {
	p, err := c.inEffect(ctx, group)
	if err != nil {
		return Draft{}, err
	}
	// The migrations of an unfinished revision may not have run, and this one would make it the last good one.
	if !c.InEffect(group).Is(c.Rollouts[group].Stable) {
		return Draft{}, fmt.Errorf("revision %d of %s is not rolled out; wait for that, or deploy a corrected one, or run 'appctl rollback'", c.InEffect(group).Number, group)
	}
	for _, name := range names {
		if p.index(name) < 0 {
			return Draft{}, fmt.Errorf("%s has no service %q; 'appctl status' lists them", group, name)
		}
	}
	p.draft.Note = note
	for _, s := range p.parts {
		node := p.entry(s.Name).Home.Node
		if can, isUp := c.Live[node]; s.Once && isUp && can.Compose < project.Guarding {
			return Draft{}, fmt.Errorf("the release of %s would run the migration %s again; update that node first", node, s.Name)
		}
		c.SkipMigrations = append(c.SkipMigrations, s.Name)
	}
	return c.rewrite(ctx, p, names, change)
}

func (c *Catalog) rewrite(ctx context.Context, p plan, names []string, change func(project.Service) (project.Service, error)) (Draft, error) {
	d, stored := p.draft, c.parts(p.draft.Group)
	if err := stored.loadSalt(ctx); err != nil {
		return d, err
	}
	for i, s := range p.parts {
		if len(names) > 0 && !slices.Contains(names, s.Name) {
			continue
		}
		changed, err := change(s)
		if err != nil {
			return d, fmt.Errorf("service %s %w", s.Name, err)
		}
		p.manifest.Services[i].Part, err = stored.addService(changed)
		if err != nil {
			return d, err
		}
	}
	d.Text = p.manifest.Encode()
	d.Digest = records.Digest(d.Text)
	return d, nil
}

func stop(s project.Service) (project.Service, error)  { return s.Stop(), nil }
func start(s project.Service) (project.Service, error) { return s.Start(), nil }

// Stopping drafts a revision in which some services, or all, have no containers.
func (c *Catalog) Stopping(ctx context.Context, group string, names []string) (Draft, error) {
	return c.edit(ctx, group, strings.TrimSpace("stop "+strings.Join(names, " ")), names, stop)
}

// Starting undoes Stopping.
func (c *Catalog) Starting(ctx context.Context, group string, names []string) (Draft, error) {
	return c.edit(ctx, group, strings.TrimSpace("start "+strings.Join(names, " ")), names, start)
}

// Scaling drafts a revision in which some services have other numbers of containers on each of their nodes.
func (c *Catalog) Scaling(ctx context.Context, group string, replicas map[string]int) (Draft, error) {
	names, note := slices.Sorted(maps.Keys(replicas)), "scale"
	for _, name := range names {
		note += fmt.Sprintf(" %s=%d", name, replicas[name])
	}
	return c.edit(ctx, group, note, names, func(s project.Service) (project.Service, error) { return scale(s.Start(), replicas[s.Name]) })
}

func scale(s project.Service, replicas int) (project.Service, error) {
	switch {
	case s.Once, s.Tasks().Job != nil:
		return s, errors.New("runs once each time, and has no replicas")
	case replicas == 0:
		return s.Stop(), nil
	case replicas == s.Scale():
		return s, nil
	case replicas == 1:
	case s.Lock != nil:
		return s, errors.New("has standbys, so only one container of it may run")
	case len(s.Claims) > 0:
		return s, fmt.Errorf("has the %s, which only one container of a node can have; remove that from the file first", s.Claims[0])
	case len(s.Data) > 0 && s.Scale() < 2:
		return s, fmt.Errorf("keeps data in %s, which a second container could damage; if the program allows it, set deploy.replicas in the file", s.Data[0])
	}
	return s.WithScale(replicas), nil
}

// Undeploy is Rollback to the last completed revision before the last deploy. It passes over stops, starts, moves and changes of scale.
func (c *Catalog) Undeploy(ctx context.Context, group string) (Draft, error) {
	history, state, err := c.History(group)
	if err != nil {
		return Draft{}, err
	}
	if state.Halted() {
		return c.Rollback(ctx, group, 0)
	}
	isBefore := false
	for _, r := range slices.Backward(history.Revisions) {
		verb, _, _ := strings.Cut(r.Note, " ")
		isCompleted := r.Is(state.Stable) || state.Earlier[r.Number] == rollout.Done
		isAdjustment := slices.Contains([]string{"stop", "start", "scale"}, verb) || verb == "move" && isCompleted
		if isBefore && isCompleted && verb != "stop" && r.Digest != "" {
			return c.Rollback(ctx, group, r.Number)
		}
		isBefore = isBefore || !isAdjustment
	}
	return Draft{}, fmt.Errorf("%s has no earlier deploy; name a revision of 'appctl history'", group)
}

// KeepNode leaves a project that runs on one node there, although the draft is of a revision from before a move.
// If that node is lost, or the operator gives up its data, the earlier node is the way back to the earlier copy.
func (c *Catalog) KeepNode(ctx context.Context, d Draft) (Draft, error) {
	node := Draft{Revision: c.Rollouts[d.Group].Stable}.OnlyNode()
	if _, isUp := c.Live[node]; !isUp || len(c.EmptyVolumes) > 0 {
		return d, nil
	}
	if d.OnlyNode() == "" || d.OnlyNode() == node || !project.IsManifest(d.Text) {
		return d, nil
	}
	p, err := c.planOf(ctx, d)
	if err != nil {
		return d, err
	}
	var names []string
	for _, s := range p.parts {
		names = append(names, s.Name)
	}
	err = c.repin(&p, names, node)
	p.draft.Digest = records.Digest(p.draft.Text)
	return p.draft, err
}

// Relocation drafts a revision that runs a project on another node. It takes no data along.
func (c *Catalog) Relocation(ctx context.Context, group, node string) (Draft, error) {
	d, err := c.edit(ctx, group, "move to "+node, nil, func(s project.Service) (project.Service, error) { return s, nil })
	if err != nil {
		return d, err
	}
	if d.OnlyNode() == "" {
		return d, fmt.Errorf("%s has no data to move, and labels choose its nodes; change its selector or constraints, and deploy it", group)
	}
	return c.onNode(d, node)
}

// repin takes a project that runs on one node to another as a whole.
func (c *Catalog) repin(p *plan, names []string, to string) (err error) {
	for i, s := range p.parts {
		if len(s.Data) > 0 && !slices.Contains(names, s.Name) {
			return fmt.Errorf("%s runs on one node, so service %s has to move too; name it, or first give the services deploy.placement.constraints", p.draft.Group, s.Name)
		}
		if slices.Equal(p.manifest.Services[i].Constraints, p.draft.Selector) { // from a restore
			p.manifest.Services[i].Constraints = nil
		}
	}
	p.draft.Text = p.manifest.Encode()
	p.draft, err = c.onNode(p.draft, to)
	return err
}

func stoppedOf(services []project.Service) (names []string) {
	for _, s := range services {
		if s.IsStopped() {
			names = append(names, s.Name)
		}
	}
	return names
}
