package facts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the intents that store no revision, and change what runs all the same.

// gatherRestart needs no quorum. It knows the services only as every role can read them.
func (r *Reader) gatherRestart(ctx context.Context, i plan.Intent) (*Change, error) {
	app, err := r.Application(ctx, i.Application, appstatus.Brief)
	if err != nil {
		return nil, err
	}
	chosen, err := app.Select(i.Services)
	if err != nil {
		return nil, err
	}
	c := &Change{Intent: i}
	c.Now.Name = app.Name
	for _, s := range app.Services {
		if s.IsIdle() {
			continue
		}
		c.Now.Services = append(c.Now.Services, plan.Service{Service: project.Service{Name: s.Name}, Nodes: s.Nodes})
		if slices.ContainsFunc(chosen, func(other appstatus.Service) bool { return other.Name == s.Name }) {
			c.Restarts = append(c.Restarts, s.Name)
		}
	}
	if err := c.CheckRestarts(i, len(chosen)); err != nil {
		return nil, err
	}
	if !app.HasDefinitions() && len(chosen) < len(app.Services) {
		r.warnf("cannot read which services of %s depend on those with 'restart: true'; name them too", app.Name)
	}
	restarted := app.WithDependents(chosen)
	c.Restarts = c.Now.NamesWhere(func(s plan.Service) bool { return slices.Contains(restarted, s.Name) })
	c.Wanted = c.Now
	return c, r.readHealth(ctx, c)
}

// Application returns the status of an application. If it was removed, the error names the way back.
func (r *Reader) Application(ctx context.Context, name string, depth appstatus.Depth) (appstatus.Application, error) {
	var visits time.Duration
	if depth == appstatus.Full {
		visits = appstatus.Glance
	}
	all, err := r.Cluster.Applications(ctx, name, depth, visits)
	if err != nil {
		return appstatus.Application{}, err
	}
	if len(all) > 0 {
		return all[0], nil
	}
	if r.NeedCatalog(ctx) != nil || len(r.Catalog.BeforeRemoval(name).Services) == 0 { // not every role can read the history
		return appstatus.Application{}, records.UnknownError(name)
	}
	removal := strings.TrimSuffix(fmt.Sprintf("%s was removed (%s)", name, r.Catalog.Groups[name].Latest().Note), " ()")
	return appstatus.Application{}, fmt.Errorf("%s; %s brings it back, and %s lists its data", removal, r.Catalog.Words.Quote("rollback", name), r.Catalog.Words.Quote("leftovers", name))
}

// GatherAll returns the facts of each application that the rotation of a secret, or the removal of a node, would touch.
// One that cannot be read gives an error, and does not keep the others from their plans.
func (r *Reader) GatherAll(ctx context.Context, i plan.Intent) (all []*Change, err error) {
	// Each read has its own deadline, so that a wait for a node which is down takes no time from the store.
	briefly := func(read func(context.Context, *Change) error, c *Change) error {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return read(ctx, c)
	}
	if err := briefly(func(ctx context.Context, _ *Change) error { return r.NeedCatalog(ctx) }, nil); err != nil {
		return nil, err
	}
	if _, isMember := r.Catalog.Nodes[i.Node]; i.Node != "" && !isMember {
		return nil, registry.UnknownError(i.Node)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Catalog.Groups)) {
		if len(r.Catalog.InEffect(name).Services) == 0 {
			continue
		}
		c := &Change{Intent: i}
		c.Intent.Application = name
		if unread := briefly(r.ReadStates, c); unread != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, unread))
			continue
		}
		if !c.loseNode(i.Node) && !c.restartUsersOf(i.Secret) {
			continue
		}
		err = errors.Join(err, briefly(r.readHealth, c))
		if i.Node != "" {
			c.Records = r.Catalog.Places[i.Node][name]
			err = errors.Join(err, briefly(r.readSavedFiles, c))
		}
		r.noteDomains(ctx, c)
		all = append(all, c)
	}
	return all, err
}

func (r *Reader) readSavedFiles(ctx context.Context, c *Change) error {
	for _, s := range c.Now.Services {
		saved, err := r.Catalog.BackupOfFiles(ctx, c.Now.Name, s.Service)
		if err != nil {
			return fmt.Errorf("cannot tell whether service %s has data: %w", s.Name, err)
		}
		if !saved.Snapshot.IsZero() {
			c.SavedFiles = append(c.SavedFiles, s.Name)
		}
	}
	return nil
}

// loseNode wants the services without a node, and reports whether any has it.
func (c *Change) loseNode(node string) (isConcerned bool) {
	c.Wanted.Services = slices.Clone(c.Now.Services)
	for at, s := range c.Now.Services {
		isConcerned = isConcerned || slices.Contains(s.Nodes, node)
		c.Wanted.Services[at].Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(name string) bool { return name == node })
	}
	return isConcerned
}

// restartUsersOf wants the restarts that the nodes make when a secret changes, and reports whether there are any.
func (c *Change) restartUsersOf(secret string) bool {
	usesIt := func(s plan.Service) bool {
		return s.KeepsRunning() && slices.Contains(slices.Collect(maps.Values(s.Secrets)), secret)
	}
	c.Restarts = append(c.Restarts, c.Now.NamesWhere(usesIt)...)
	return len(c.Restarts) > 0
}
