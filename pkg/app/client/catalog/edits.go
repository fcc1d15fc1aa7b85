package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file drafts the revisions that change a project without its files. They run no migration.

// Edit applies a change to some services of the revision in effect, or to all.
func (c *Catalog) Edit(ctx context.Context, group string, verb plan.Verb, note string, names []string, change func(project.Service) (project.Service, error)) (Draft, error) {
	p, err := c.Current(ctx, group)
	if err != nil {
		return Draft{}, err
	}
	// The migrations of an unfinished revision may not have run, and this edit would make it the last good revision.
	if !c.InEffect(group).Is(c.Rollouts[group].Stable) {
		return Draft{}, fmt.Errorf("revision %d of %s is not rolled out; wait for that, or deploy a corrected one, or run %s", c.InEffect(group).Number, group, c.Words.Quote("rollback", group))
	}
	for _, name := range names {
		if p.Index(name) < 0 {
			return Draft{}, fmt.Errorf("%s has no service %q; %s lists them", group, name, c.Words.Quote("status", group))
		}
	}
	p.Draft.Note, p.Draft.Cause = strings.TrimSpace(note), project.Cause{Verb: string(verb), Services: names}
	p.Draft.Skips = project.NamesOf(p.Services)
	return c.rewrite(ctx, p, names, change)
}

func (c *Catalog) rewrite(ctx context.Context, p Project, names []string, change func(project.Service) (project.Service, error)) (Draft, error) {
	d, stored := p.Draft, c.definitions(p.Draft.Group)
	if err := stored.loadSalt(ctx); err != nil {
		return d, err
	}
	for i, s := range p.Services {
		if len(names) > 0 && !slices.Contains(names, s.Name) {
			continue
		}
		changed, err := change(s)
		if err != nil {
			return d, fmt.Errorf("service %s %w", s.Name, err)
		}
		p.Manifest.Services[i].DefinitionID, err = stored.addService(changed)
		if err != nil {
			return d, err
		}
	}
	d.Text = p.Manifest.Encode()
	d.Digest = rollout.Digest(d.Text)
	return d, nil
}

func stop(s project.Service) (project.Service, error)  { return s.Stop(), nil }
func start(s project.Service) (project.Service, error) { return s.Start(), nil }

// Stopping drafts a revision in which some services, or all, have no containers.
func (c *Catalog) Stopping(ctx context.Context, group string, names []string) (Draft, error) {
	return c.Edit(ctx, group, plan.Stop, "stop "+strings.Join(names, " "), names, stop)
}

// Starting undoes Stopping.
func (c *Catalog) Starting(ctx context.Context, group string, names []string) (Draft, error) {
	return c.Edit(ctx, group, plan.Start, "start "+strings.Join(names, " "), names, start)
}

// Scaling drafts a revision in which some services have other numbers of containers on each of their nodes.
func (c *Catalog) Scaling(ctx context.Context, group string, replicas map[string]int) (Draft, error) {
	names, note := slices.Sorted(maps.Keys(replicas)), "scale"
	for _, name := range names {
		note += fmt.Sprintf(" %s=%d", name, replicas[name])
	}
	return c.Edit(ctx, group, plan.Scale, note, names, func(s project.Service) (project.Service, error) { return scale(s.Start(), replicas[s.Name]) })
}

func scale(s project.Service, replicas int) (project.Service, error) {
	switch {
	case s.Once, s.Tasks().Job != nil:
		return s, errors.New("runs once each time, and cannot be scaled")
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

func stoppedOf(services []project.Service) []string {
	return project.NamesOf(lists.Filter(services, project.Service.IsStopped))
}
