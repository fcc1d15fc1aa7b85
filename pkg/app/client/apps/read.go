package apps

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/run"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// List returns the application with a name, if there is one, or all for "". It needs no quorum.
func (c *Client) List(ctx context.Context, name string, depth appstatus.Depth) ([]appstatus.Application, error) {
	return c.runner().Status.At(depth).Read(ctx, name)
}

// Status returns one application. For one that was removed, the error names the way back.
func (c *Client) Status(ctx context.Context, name string, depth appstatus.Depth) (appstatus.Application, error) {
	return c.reader().Application(ctx, name, depth)
}

// DataAfterRemoval returns what the nodes keep of an application that had a status before it was removed.
func (c *Client) DataAfterRemoval(ctx context.Context, before appstatus.Application) []appstatus.Data {
	return c.runner().Status.DataAfterRemoval(ctx, before)
}

// Snapshots lists the snapshots of the intent's services, or of all. It finds their repositories as a restore with that intent would.
func (c *Client) Snapshots(ctx context.Context, i plan.Intent) ([]facts.Snapshot, error) {
	i.Words, i.ChangesEnvFile = c.Words, true // nothing changes
	r := c.reader()
	if err := r.NeedCatalog(ctx); err != nil {
		return nil, err
	}
	d, err := r.SourceOfRestore(ctx, i)
	if err != nil {
		return nil, err
	}
	return r.Snapshots(ctx, d, i.Services)
}

// ProxySettings returns the last settings of the proxy for HTTPS, also if it has failed or was removed.
func (c *Client) ProxySettings(ctx context.Context) (plan.ProxyOptions, error) {
	groups, err := c.open(ctx) // the catalog of an earlier plan lacks what that plan has stored
	if err != nil {
		return plan.ProxyOptions{}, err
	}
	return groups.ProxySettings(ctx)
}

// Rollouts returns the way to the rollouts that another command has begun.
func (c *Client) Rollouts() run.Runner { return c.runner() }

// RestartOn restarts a unit, a container or GROUP/SERVICE on one node after the other. The nodes guard deployed services.
func (c *Client) RestartOn(ctx context.Context, name string, nodes []registry.Node, timeout time.Duration, isDryRun bool) error {
	restart := nodeapi.Restart{Name: name, Timeout: timeout, DryRun: isDryRun, Say: c.Say, Warn: c.Warn}
	return restart.Run(ctx, c.Nodes, nodes)
}

// History returns a group's revisions and its rollout.
func (c *Client) History(ctx context.Context, name string) ([]catalog.PastRevision, error) {
	if err := c.reader().NeedCatalog(ctx); err != nil {
		return nil, err
	}
	return c.groups().PastRevisions(ctx, name)
}

// NodesByService returns all nodes of a cluster, beginning with the nodes that should have a service. It needs no quorum.
func NodesByService(ctx context.Context, store clientv3.KV, group, service string) ([]registry.Entry, error) {
	snapshot, err := records.Snapshot(ctx, store, false, keyspace.Stale())
	if err != nil {
		return nil, err
	}
	entries, _, err := registry.List(ctx, snapshot)
	if err != nil {
		return nil, err
	}
	m, err := records.Load(ctx, snapshot, false)
	if err != nil {
		return nil, err
	}
	placed := records.NodesOfServices(m.State().Status(group).Goal(), entries)[service]
	isLikely := func(e registry.Entry) bool { return slices.Contains(placed, e.Name) }
	likely := lists.Filter(entries, isLikely)
	return append(likely, slices.DeleteFunc(entries, isLikely)...), nil
}
