package coordinator

import (
	"context"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// tieCompanions amends the stable revisions that a release up to 0.5.0 has stored. In such a revision, a service that reads
// another's data has no data node, and would start without that data on a node that joins. Their documents stay, and so does
// what each node runs. It reports whether all are amended.
func (c *coordinator) tieCompanions(ctx context.Context) (isDone bool, err error) {
	tied := map[string]int{}
	for name, group := range c.Groups {
		at := slices.IndexFunc(group.Revisions, c.Rollouts[name].Stable.Is)
		if at < 0 {
			continue
		}
		stable := group.Revisions[at]
		tied[name] = stable.Number
		if c.tied[name] == stable.Number {
			continue
		}
		services, isChanged, err := c.withTies(ctx, name, stable)
		if err != nil {
			return false, err
		}
		if !isChanged {
			continue
		}
		group.Revisions = slices.Clone(group.Revisions)
		group.Revisions[at].Services = services
		if written, err := c.write(events.Quiet(ctx), clientv3.OpPut(layout.Specs+name, records.Encode(group))); !written {
			return false, err
		}
	}
	c.tied = tied
	return true, nil
}

// withTies fails only with the store: a damaged project must not hold up other groups.
func (c *coordinator) withTies(ctx context.Context, name string, r rollout.Revision) (services []project.Placement, isChanged bool, err error) {
	if !slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.DataNode != project.DataNode{} }) {
		return nil, false, nil
	}
	text, err := keys.Get(ctx, c.store, string(keys.Document(name, r.Digest)))
	m, _ := project.ParseManifest(text)
	if err != nil || len(m.Services) != len(r.Services) {
		return nil, false, err
	}
	pl := placement.Request{Selector: r.Selector, Nodes: slices.Collect(maps.Values(c.Nodes))}
	for i, e := range m.Services {
		packed, err := keys.Get(ctx, c.store, string(keys.Definition(name, e.DefinitionID)))
		if err != nil {
			return nil, false, err
		}
		s, _ := project.ParseService(packed)
		pl.Entries, pl.Services = append(pl.Entries, project.Entry{Placement: r.Services[i]}), append(pl.Services, s)
		pl.Before = append(pl.Before, placement.Earlier{Service: s})
	}
	pl.TieCompanions()
	for i, e := range pl.Entries {
		services = append(services, e.Placement)
		isChanged = isChanged || e.DataNode != r.Services[i].DataNode
	}
	return services, isChanged, nil
}
