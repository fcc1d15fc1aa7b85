package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Place returns the draft with its final digest. For a Compose project it ties the services that
// have data, or run once, to one node, and refuses a project that cannot work on the nodes that it
// selects. Set and Plan call it.
func (c *Catalog) Place(ctx context.Context, d Draft) (Draft, error) {
	if err := c.CheckReleases(); err != nil {
		return d, err
	}
	if !project.IsManifest(d.Text) {
		if !d.Consents.IsZero() {
			return d, fmt.Errorf("options for the data of services, such as --empty-volumes, are for Compose projects, and group %s is none", d.Group)
		}
		c.keepReplacements(&d, nil)
		return d, nil
	}
	m, err := project.ParseManifest(d.Text)
	if err != nil {
		return d, err
	}
	c.keepReplacements(&d, m.Services)
	p := c.definitions(d.Group)
	if err := p.loadSalt(ctx); err != nil {
		return d, err
	}
	pl := placement.Request{Group: d.Group, Selector: d.Selector, Entries: m.Services, Hash: p.hash, MayMove: slices.Concat(d.Consents.EmptyVolumes, d.Consents.Arriving), Words: c.Words, MaySplit: d.Consents.SplitData, Online: slices.Collect(maps.Keys(c.Live))}
	pl.GoesBack = d.GoesBack
	pl.Services, err = p.services(ctx, m)
	if err != nil {
		return d, err
	}
	if err := c.confine(ctx, d, pl); err != nil {
		return d, err
	}
	pl.Running = c.servicesInUse(ctx, d.Group)
	pl.Ran, pl.Unchanged = c.compareWithEffect(ctx, d.Group, m)
	pl.DataNodes, pl.Before, err = c.pastDataNodes(ctx, d.Group)
	if err != nil {
		return d, err
	}
	pl.Nodes = lists.InKeyOrder(c.Nodes)
	if err := c.inheritDataNodes(ctx, d, pl); err != nil {
		return d, err
	}
	if err := pl.Place(); err != nil {
		return d, err
	}
	if err := c.addDetours(ctx, d, pl); err != nil {
		return d, err
	}
	c.WarnOnce(d.Group, pl.Warnings()...)
	if err := c.checkSecrets(ctx, pl); err != nil {
		return d, err
	}
	if err := c.checkAbilities(d, pl); err != nil {
		return d, err
	}
	m.DataNodes = pl.DataNodes
	d.Stopped, d.Routes = stoppedOf(pl.Services), routesOf(pl.Services)
	d.Jobs, d.Locks = jobsAndLocksOf(pl.Services)
	d.Services = lists.Map(m.Services, func(e project.Entry) project.Placement { return e.Placement })
	if err := c.addConsents(ctx, d, &m); err != nil {
		return d, err
	}
	d.Text = m.Encode()
	d.Digest = rollout.Digest(d.Text)
	return d, nil
}

// compareWithEffect returns the nodes of each service in the revision in effect, and whether a manifest has the same services.
func (c *Catalog) compareWithEffect(ctx context.Context, name string, m project.Manifest) (nodes map[string][]string, same bool) {
	r := c.InEffect(name)
	nodes = map[string][]string{}
	for _, s := range r.Services {
		nodes[s.Name] = c.NodesFor(r.Selector, s)
	}
	last, _ := c.Manifest(ctx, name, r) // a new revision may repair that
	return nodes, HaveSameDefinitions(last, m)
}

// servicesInUse leaves out what cannot be read, so that a new revision can repair that.
func (c *Catalog) servicesInUse(ctx context.Context, name string) (all []project.Service) {
	return lists.FlatMap(c.inUse(name), func(r rollout.Revision) []project.Service { return c.ServicesAt(ctx, name, r) })
}

// pastDataNodes returns where a group's data is, and the last services. The revision in effect counts most, then
// later revisions before earlier revisions, and reverted revisions least, so the memory also outlasts a deletion.
func (c *Catalog) pastDataNodes(ctx context.Context, name string) (dataNodes map[string]project.DataNode, last []placement.Earlier, err error) {
	r := c.Rollouts[name]
	var failed, others, inEffect []rollout.Revision
	for _, old := range c.Groups[name].Revisions {
		switch {
		case old.Is(c.InEffect(name)):
			inEffect = append(inEffect, old)
		case r.HasReverted(old):
			failed = append(failed, old)
		default:
			others = append(others, old)
		}
	}
	dataNodes = map[string]project.DataNode{}
	var entries []project.Entry
	for _, old := range slices.Concat(failed, others, inEffect) {
		m, err := c.Manifest(ctx, name, old)
		if err != nil {
			return nil, nil, err
		}
		maps.Copy(dataNodes, m.DataNodes)
		if len(m.Services) > 0 {
			entries = m.Services
		}
	}
	if err := c.definitions(name).fetch(ctx, definitionIDs(entries)); err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		s, _ := c.definitions(name).service(ctx, e.DefinitionID) // a new revision may repair that
		s.Name = e.Name
		s = project.Inherit(name, []project.Service{s}, c.Backups)[0]
		_, isUp := c.Live[e.DataNode.Node]
		mayNotHaveStarted := r.Phase == rollout.Paused && !slices.ContainsFunc(r.Stable.Services, func(p project.Placement) bool { return p.Name == e.Name })
		last = append(last, placement.Earlier{Service: s, DataNode: e.DataNode, Unguarded: !isUp || mayNotHaveStarted})
	}
	return dataNodes, c.asTheyRun(ctx, name, last), nil
}

// secretIndex also finds a secret that has been created since the snapshot.
func (c *Catalog) secretIndex(ctx context.Context, name string) (keyspace.Entry[secret.Index], error) {
	index, err := keys.SecretIndex.At(name).Read(ctx, c.snapshot)
	if err != nil || index.Exists() {
		return index, err
	}
	return keys.SecretIndex.At(name).Read(ctx, c.store)
}

// secretNames returns nil if the store does not say. checkSecrets reports that.
func (c *Catalog) secretNames(ctx context.Context) []string {
	if c.secrets != nil {
		return c.secrets
	}
	entries, _, err := keys.SecretIndex.Entries(ctx, c.store, keyspace.NamesOnly())
	if err != nil {
		return nil
	}
	names := []string{}
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

// checkSecrets refuses a service whose secrets would never reach one of its nodes.
func (c *Catalog) checkSecrets(ctx context.Context, pl placement.Request) error {
	for i, s := range pl.Services {
		for _, name := range s.ClusterSecrets() {
			index, err := c.secretIndex(ctx, name)
			if err != nil {
				return err
			}
			if !index.Exists() || index.IsDamaged {
				return s.LacksSecret(name)
			}
			for _, n := range pl.NodesOf(i) {
				if !secret.Earns(n, index.Value.Selector) {
					return fmt.Errorf("service %s would run on %s, which does not get the secret %s; change that with 'nodectl secret set %[3]s --keep-value --selector LABELS'", s.Name, n.Name, name)
				}
			}
		}
	}
	return nil
}

// HaveSameDefinitions reports whether two manifests have the same definitions of all services.
func HaveSameDefinitions(a, b project.Manifest) bool {
	return slices.EqualFunc(a.Services, b.Services, func(x, y project.Entry) bool { return x.DefinitionID == y.DefinitionID })
}

// addConsents comes last in Place. Setting the latest revision again without its consents changes nothing.
func (c *Catalog) addConsents(ctx context.Context, d Draft, m *project.Manifest) error {
	if err := m.SetConsents(d.Consents, d.Skips, d.Number); err != nil {
		return err
	}
	if !d.Consents.IsZero() {
		return nil
	}
	latest := c.Groups[d.Group].Latest()
	if !latest.Is(c.InEffect(d.Group)) || !latest.Is(c.Rollouts[d.Group].Stable) {
		return nil
	}
	last, _ := c.Manifest(ctx, d.Group, latest) // a new revision may repair that
	if slices.Equal(last.WithoutConsents().Encode(), m.WithoutConsents().Encode()) {
		*m = last
	}
	return nil
}
