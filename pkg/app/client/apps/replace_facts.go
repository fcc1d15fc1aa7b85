package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads the facts of a replacement. It takes no failure for "nothing there", because the old node is removed by them.

// reopen makes the next plan see what earlier steps have stored.
func (c *Client) reopen(ctx context.Context) error {
	c.reader().Catalog = nil
	return c.reader().NeedCatalog(ctx)
}

func (c *Client) readSuccession(ctx context.Context, r Replacement) (f succession.Facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	if err := c.reopen(ctx); err != nil {
		return f, err
	}
	if err := c.groups().CheckReleases(); err != nil {
		return f, err
	}
	f = succession.Facts{SkipsDNS: r.SkipsDNS, GivenUp: r.GivenUp, Words: c.Words}
	f.Old, err = c.readNode(ctx, r.Old)
	if err != nil {
		return f, err
	}
	f.New.Name, f.New.IsPending = r.New, r.IsPending
	if !r.IsPending {
		f.New, err = c.readNode(ctx, r.New)
	}
	if err != nil {
		return f, err
	}
	f.Journal, err = readJournal(ctx, c.Store, succession.Replace.JournalKey(r.Old))
	if err != nil {
		return f, err
	}
	f.Journal = f.Journal.For(f.Old.MachineID, r.New)
	if err := c.readGroups(ctx, &f); err != nil {
		return f, err
	}
	for _, n := range []*succession.Node{&f.Old, &f.New} {
		if n.Status == nil || n.Leaving {
			continue
		}
		n.Contents, err = r.Inspect(ctx, n.Node)
		if err == nil {
			err = c.readByHand(ctx, f.Groups, n)
		}
		if err != nil {
			return f, fmt.Errorf("cannot tell what is on %s: %w", n.Name, err)
		}
	}
	if f.Old.Status == nil || f.Old.Leaving {
		return f, nil
	}
	if err := c.readStored(ctx, &f); err != nil {
		return f, fmt.Errorf("cannot tell which data is on %s: %w", r.Old, err)
	}
	return f, nil
}

func (c *Client) readNode(ctx context.Context, name string) (n succession.Node, err error) {
	entries, _, err := registry.List(ctx, c.Store)
	if err != nil {
		return n, err
	}
	at := slices.IndexFunc(entries, func(e registry.Entry) bool { return e.Name == name })
	if at < 0 {
		return n, registry.UnknownError(name)
	}
	n.Node, n.Status = records.WithFacts(entries[at].Node), entries[at].Status
	n.Records = c.groups().Places[name]
	agent, err := keyspace.Key[[]byte](layout.KubernetesAgents+name).Read(ctx, c.Store)
	n.InKubernetes = agent.Exists()
	return n, err
}

func (c *Client) readGroups(ctx context.Context, f *succession.Facts) error {
	groups := c.groups()
	isLabelled := func(name string) bool { return groups.Nodes[name].Labels[succession.ProxyLabel] == f.Old.Name }
	f.Labelled = append(f.Labelled, lists.Filter(slices.Sorted(maps.Keys(groups.Nodes)), isLabelled)...)
	if b := groups.Backups; b != nil && b.IsInDirectory() {
		f.BackupDirectory = b.Repository
	}
	for _, name := range slices.Sorted(maps.Keys(groups.Groups)) {
		revision := groups.InEffect(name)
		if revision.Digest == "" {
			continue
		}
		state, err := groups.StateAt(ctx, name, revision)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", name, err)
		}
		g := succession.Group{Name: name, Selector: revision.Selector, OnlyNode: catalog.Draft{Revision: revision}.OnlyNode()}
		g.Units, err = groups.GeneratedUnits(ctx, name)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", name, err)
		}
		g.IsBehind = slices.ContainsFunc(groups.State().Status(name).Members, func(m rollout.Member) bool {
			return m.Node == f.New.Name && m.Selected && m.Standing != rollout.Current
		})
		last := groups.Rollouts[name]
		wasOnOld := len(last.Stable.Services) > 0 && !last.Stable.For(groups.Nodes[f.Old.Name].Labels).IsZero()
		g.IsHalfway = wasOnOld && last.Phase == rollout.Paused
		for i, s := range state.Services {
			one := succession.Service{Placement: revision.Services[i], Nodes: s.Nodes, Member: s.Member(name), HasPublicPorts: len(s.URLs) > 0}
			one.HasData, one.IsPerNode, one.IsStopped = len(s.Data) > 0, s.PerNode, s.IsStopped()
			one.OnlyReads = one.HasData && len(s.WrittenData()) == 0
			if b := s.DeclaredTasks.Backup; b != nil && b.IsInDirectory() {
				one.BackupDirectory = project.Redact(b.Repository, s.Hidden)
			}
			g.Services = append(g.Services, one)
		}
		for _, route := range revision.Routes {
			f.Domains = append(f.Domains, route.Host)
		}
		f.Groups = append(f.Groups, g)
	}
	slices.Sort(f.Domains)
	f.Domains = slices.Compact(f.Domains)
	return groups.Err()
}

// readByHand asks a node which containers without a group are on the networks of applications.
func (c *Client) readByHand(ctx context.Context, groups []succession.Group, n *succession.Node) error {
	var query project.MemberQuery
	for _, g := range groups {
		for _, s := range g.Services {
			for _, e := range s.Member.Endpoints {
				query.Networks, query.Names = append(query.Networks, e.Network), append(query.Names, e.Names...)
			}
		}
	}
	if len(n.Containers) == 0 || len(query.Networks) == 0 {
		return nil
	}
	request := nodeapi.GroupWith[project.Outline]{Name: groups[0].Name, Body: project.Outline{Members: &query}}
	lines, err := nodeapi.Foresee.AskOne(ctx, c.Nodes, n.Node, nodeapi.ForeseeTimeout, request)
	for _, line := range lines {
		if line.Member != nil && line.Member.IsByHand {
			n.ByHand = append(n.ByHand, *line.Member)
		}
	}
	return err
}

// readStored asks again for each application on the old node, because only then does the node tell the kinds of data.
func (c *Client) readStored(ctx context.Context, f *succession.Facts) error {
	err := nodeapi.AllData.Each(ctx, c.Nodes, f.Old.Node, 5*time.Minute, nodeapi.None{}, func(d project.Stored) {
		if len(f.Group(d.Group).On(f.Old.Name)) == 0 {
			f.Old.Stored = append(f.Old.Stored, d)
		}
	})
	if err != nil {
		return err
	}
	for _, g := range f.Groups {
		if len(g.On(f.Old.Name)) == 0 {
			continue
		}
		stored, err := c.reader().Cluster.StoredOn(ctx, g.Name, f.Old.Node)
		if err != nil {
			return err
		}
		f.Old.Stored = append(f.Old.Stored, stored...)
		for i, s := range g.Services {
			hasWritten := slices.ContainsFunc(stored, func(d project.Stored) bool {
				return d.Kind == project.Undeclared && !d.Leftover && slices.Contains(d.Services, s.Name)
			})
			g.Services[i].HasData = s.HasData || hasWritten && len(s.Nodes) == 1
		}
	}
	return nil
}
