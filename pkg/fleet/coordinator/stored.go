package coordinator

import (
	"context"
	"maps"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/placement"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// tieCompanions amends the stable revisions that a release up to 0.5.0 has stored. In such a revision, a service that reads
// another's data has no data node, and would start without that data on a node that joins. Their documents stay, and so does
// what each node runs. It returns a job for each group that it has not looked at.
func (c *coordinator) tieCompanions() (jobs []runner.Job) {
	maps.DeleteFunc(c.tied, func(name string, number int) bool { return c.Rollouts[name].Stable.Number != number })
	for name, group := range c.Groups {
		at := slices.IndexFunc(group.Revisions, c.Rollouts[name].Stable.Is)
		hasData := func(p project.Placement) bool { return p.DataNode != project.DataNode{} }
		if at < 0 || c.tied[name] != 0 || !slices.ContainsFunc(group.Revisions[at].Services, hasData) {
			continue
		}
		stable, nodes, isAsRead := group.Revisions[at], slices.Collect(maps.Values(c.Nodes)), c.Unchanged(layout.Specs+name)
		group.Revisions = slices.Clone(group.Revisions)
		jobs = append(jobs, runner.Job{Name: "ties of " + name, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
			services, isChanged, err := withTies(ctx, store, name, stable, nodes)
			if err != nil || !isChanged {
				return func() { c.tied[name] = stable.Number }, err
			}
			group.Revisions[at].Services = services
			amended := keys.Specs.At(name).Put(group)
			revision, err := keyspace.CommitAt(events.Quiet(ctx), store, []keyspace.Condition{isAsRead}, amended)
			return func() { c.Note(revision, amended) }, err
		}})
	}
	return jobs
}

func withTies(ctx context.Context, store clientv3.KV, name string, r rollout.Revision, nodes []registry.Node) (services []project.Placement, isChanged bool, err error) {
	definitions := map[string]project.Service{}
	m, err := readProject(ctx, store, name, r.Digest, definitions)
	if err != nil || len(m.Services) != len(r.Services) {
		return nil, false, err
	}
	pl := placement.Request{Selector: r.Selector, Nodes: nodes}
	for i, e := range m.Services {
		s := definitions[e.DefinitionID]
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
