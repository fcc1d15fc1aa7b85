package facts

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/internal/view"
	"github.com/corebox-os/corebox/pkg/app/neighbours"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// askForNeighbours asks the application's present and wanted nodes who else is on its networks. They respond while the caller
// asks for their plans. The result sets the facts, and must be called AFTER that.
func (r *Reader) askForNeighbours(ctx context.Context, c *Change) (wait func()) {
	query, names := c.MemberQuery()
	var nodes []registry.Node
	bodies := map[string]project.Outline{}
	for _, name := range names {
		if _, isUp := r.Catalog.Live[name]; isUp && len(query.Networks) > 0 {
			nodes, bodies[name] = append(nodes, r.Catalog.Nodes[name]), project.Outline{Members: &query}
		}
	}
	responses := make(chan []view.Foresight, 1)
	go func() { responses <- r.Cluster.Foresee(ctx, c.Wanted.Name, nodes, bodies) }()
	return func() {
		r.takeNeighbours(c, <-responses)
		c.Copies = r.copiesAmong(ctx, c)
	}
}

// readSharing reads the applications that share a server with this one. A deployer can read no other application.
func (r *Reader) readSharing(ctx context.Context, c *Change) {
	c.Notes = append(c.Notes, c.ServerNotes()...)
	if r.Catalog.IsDeployer() {
		return
	}
	c.Fellows, c.WorkingClients = map[string][]project.Service{}, map[string]judge.Health{}
	for _, name := range c.FellowClients() {
		if revision := r.Catalog.InEffect(name); len(revision.Services) > 0 {
			c.Fellows[name] = r.Catalog.ServicesAt(ctx, name, revision)
		}
	}
	for _, name := range c.TouchedClients() {
		all, err := r.Cluster.Applications(ctx, name, appstatus.Live, appstatus.Glance)
		if err != nil {
			r.warnf("cannot tell whether %s works, which uses %s: %v", name, c.Now.Name, err)
			continue
		}
		var client Change
		client.Now.Name = name
		client.takeHealth(all)
		c.WorkingClients[name] = judge.Health{Services: client.Working, Sites: client.Proxy.Answering}
	}
}

// copiesAmong returns the neighbours that are copies of the application. A deployer cannot read the origins of others.
func (r *Reader) copiesAmong(ctx context.Context, c *Change) (copies []string) {
	if r.Catalog.IsDeployer() {
		return nil
	}
	for _, members := range c.Neighbours {
		for _, m := range members {
			if r.Catalog.OriginOf(ctx, m.Application) == c.Wanted.Name {
				copies = append(copies, m.Application)
			}
		}
	}
	slices.Sort(copies)
	return slices.Compact(copies)
}

// takeNeighbours leaves out the application itself, and the projects that it takes over.
func (r *Reader) takeNeighbours(c *Change, responses []view.Foresight) {
	own := []string{c.Now.Name, c.Wanted.Name, c.Project.Draft.Consents.Adopt}
	c.Neighbours = map[string]neighbours.Node{}
	for _, response := range responses {
		isWarnedOf := len(c.Wanted.Services) > 0 && !slices.Contains(c.Planned, response.Node) // by askNodes
		if response.Err != nil && !isWarnedOf {
			r.warnf("%s: cannot ask which other applications are on the networks of %s: %v", response.Node, c.Wanted.Name, response.Err)
		}
		for _, line := range response.Values {
			if m := line.Member; m != nil && (m.Application == "" || !slices.Contains(own, m.Application)) {
				c.Neighbours[response.Node] = append(c.Neighbours[response.Node], *m)
			}
		}
	}
}
