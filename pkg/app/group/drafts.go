package group

import (
	"context"
	"io"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A Source is a group's config as the user has it.
type Source plan.Source

// Identify finds a Compose project as `docker compose` does, without a cluster. It has no files if there is none.
func (s Source) Identify(ctx context.Context) (Identity, error) {
	return catalog.Identify(ctx, plan.Source(s))
}

// Bundle checks a document as the config of a group, prints its problems, and returns it with its local files inside.
func Bundle(name string, d provision.Document, applets []string, problems io.Writer) ([]byte, error) {
	return catalog.Bundle(name, d, applets, problems)
}

// Draft begins the next revision of a group, with the selector and limits that its status shows.
func (c *Catalog) Draft(name string, text []byte) Draft {
	d := c.get().Draft(name, text)
	return Draft{d.Group, d.Revision, d.Text}
}

// Read drafts the next revision of a group from any kind of config. It changes nothing in the cluster.
func (c *Catalog) Read(ctx context.Context, name string, s Source) (Draft, error) {
	return c.out(c.get().Read(ctx, name, plan.Source(s)))
}

// ReadApplication is Read for a Compose project. A new project whose files do not say where it runs gets one node: the given node, if any.
func (c *Catalog) ReadApplication(ctx context.Context, name string, s Source, node string) (Draft, error) {
	d, err := c.get().ReadApplication(ctx, name, plan.Source(s), node, c.consents())
	if err == nil {
		c.get().WarnOfTried(ctx, d)
	}
	return c.out(d, err)
}

// Deletion drafts the end of a group. That may be one that only nodes remember.
func (c *Catalog) Deletion(name string) (Draft, error) { return c.out(c.get().Deletion(name)) }

// Rollback drafts a copy of an earlier revision: with number 0, of the last revision that was done before the latest.
func (c *Catalog) Rollback(ctx context.Context, name string, number int) (Draft, error) {
	return c.out(c.get().Rollback(ctx, name, number))
}

// Undeploy is Rollback to the last completed revision before the last deploy.
func (c *Catalog) Undeploy(ctx context.Context, group string) (Draft, error) {
	return c.out(c.get().Undeploy(ctx, group))
}

// KeepNode leaves a project that runs on one node there, although the draft is of a revision from before a move.
func (c *Catalog) KeepNode(ctx context.Context, d Draft) (Draft, error) {
	return c.out(c.get().KeepNode(ctx, c.in(d)))
}

// Stopping drafts a revision in which some services, or all, have no containers.
func (c *Catalog) Stopping(ctx context.Context, group string, names []string) (Draft, error) {
	return c.out(c.get().Stopping(ctx, group, names))
}

// Starting undoes Stopping.
func (c *Catalog) Starting(ctx context.Context, group string, names []string) (Draft, error) {
	return c.out(c.get().Starting(ctx, group, names))
}

// Scaling drafts a revision in which some services have other numbers of containers on each of their nodes.
func (c *Catalog) Scaling(ctx context.Context, group string, replicas map[string]int) (Draft, error) {
	return c.out(c.get().Scaling(ctx, group, replicas))
}

// Relocation drafts a revision that runs a project on another node. It takes no data along.
func (c *Catalog) Relocation(ctx context.Context, group, node string) (Draft, error) {
	return c.out(c.get().Relocation(ctx, group, node))
}

// Renaming drafts the deletion of a Compose group, and the first revision of the group that adopts its data.
func (c *Catalog) Renaming(ctx context.Context, from, to string, s Source, foresee func(Draft) error) (deletion, successor Draft, err error) {
	former, next, err := c.get().Renaming(ctx, from, to, plan.Source(s))
	deletion, _ = c.out(former, nil)
	successor, err = c.out(next, err)
	if err == nil {
		_, err = c.Plan(ctx, successor)
	}
	if err != nil {
		return deletion, successor, err
	}
	return deletion, successor, foresee(successor)
}

// A Directory is what a directory of configs asks for.
type Directory struct {
	// Changes are the drafts that differ from the store, or whose last rollout failed, sorted by name.
	Changes   []Draft
	Unchanged []string
	// Extra are the deletions of the groups that the directory lacks, and that the caller may delete.
	Extra []Draft
}

// ReadDirectory drafts a group from each config in a directory, and checks them all.
func (c *Catalog) ReadDirectory(ctx context.Context, dir string, log io.Writer) (Directory, error) {
	return c.ReadDirectoryWith(ctx, dir, log, func(string, []string) error { return nil })
}

// ReadDirectoryWith calls prepare before it drafts each of the directory's groups, so that each can have its own consents.
func (c *Catalog) ReadDirectoryWith(ctx context.Context, dir string, log io.Writer, prepare func(name string, all []string) error) (Directory, error) {
	found, err := c.get().ReadDirectory(ctx, dir, log, func(name string, all []string) (project.Consents, error) {
		err := prepare(name, all)
		return c.consents(), err
	})
	all := Directory{Unchanged: found.Unchanged}
	for _, d := range found.Changes {
		all.Changes = append(all.Changes, Draft{d.Group, d.Revision, d.Text})
	}
	for _, d := range found.Extra {
		all.Extra = append(all.Extra, Draft{d.Group, d.Revision, d.Text})
	}
	return all, err
}

// DraftProxy drafts the revision in which the proxy has some options, and runs only if a group has a name, or is about
// to get one for the nodes of ProxiesFor. The draft has no text if nothing has to change.
func (c *Catalog) DraftProxy(ctx context.Context, o ProxyOptions, expected []registry.Node, log io.Writer) (Draft, error) {
	var names []string
	for _, n := range expected {
		names = append(names, n.Name)
	}
	return c.out(c.get().DraftProxy(ctx, o, names, log))
}

// ProxySettings returns the last settings, also if the proxy has failed or was removed.
func (c *Catalog) ProxySettings(ctx context.Context) (ProxyOptions, error) {
	return c.get().ProxySettings(ctx)
}

// ProxiesFor returns the nodes that will serve a draft's names, if it has any. isConcerned says that the
// caller may have to start or stop the proxy for it.
func (c *Catalog) ProxiesFor(ctx context.Context, d Draft) (nodes []registry.Node, isConcerned bool, err error) {
	inner := c.get()
	placed, err := inner.Place(ctx, c.in(d))
	if err != nil || len(placed.Routes) == 0 {
		return nil, !inner.IsDeployer() && len(gateway.Routes(inner.Groups[d.Group], inner.Rollouts[d.Group])) > 0, err
	}
	for _, name := range inner.ProxyNodes(placed) {
		nodes = append(nodes, inner.Nodes[name])
	}
	return nodes, !inner.IsDeployer(), inner.Check(ctx, placed)
}

// DroppedNames returns the names for HTTPS that a draft takes away: all of them, if it stops or removes the proxy.
func (c *Catalog) DroppedNames(ctx context.Context, d Draft) (names []string, err error) {
	_, p, err := Transfers{Catalog: c}.compare(ctx, d)
	for _, risk := range p.Risks {
		if risk.Kind == plan.DomainGoes {
			names = append(names, risk.Object)
		}
	}
	return names, err
}

// CheckCertificateSecret refuses a new value for a secret from which the proxy could no longer serve a name.
func CheckCertificateSecret(ctx context.Context, store clientv3.KV, name string, value []byte) error {
	return catalog.CheckCertificateSecret(ctx, store, name, value)
}
