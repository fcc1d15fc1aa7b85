package facts

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An OldSource is the project that an application moves in from.
type OldSource struct {
	*oldsite.Site
	oldsite.Match
	// Node gets the data, and Session sends it. That stays open from the plan to Reader.Close.
	Node    string
	Session *transfer.Session
	// FollowsRehearsal says that the application has had the data of a rehearsal. Emptied are the places that get no copy, and lose that data.
	FollowsRehearsal bool
	Emptied          []transfer.Mount
}

// rehearsalNote begins the note of a rehearsal's revision.
const rehearsalNote = "rehearsal of "

// wantMoveIn wants the operator's project with the images and the data that it has on a host which is no node.
func (r *Reader) wantMoveIn(ctx context.Context, c *Change) error {
	i := c.Intent
	if err := i.CheckMoveIn(r.Catalog.IsDeployer()); err != nil {
		return err
	}
	site, err := oldsite.Find(ctx, i.MoveIn.Login, i.MoveIn.Host, i.MoveIn.Project, i.Application)
	if err != nil {
		return err
	}
	if err := r.checkNotMovedIn(ctx, i.Application, site); err != nil {
		return err
	}
	i.Source.Old = site.Services(ctx)
	d, err := r.readSource(ctx, i)
	if err != nil {
		return err
	}
	d.TakeOptions(i.Rollout)
	p, err := r.Catalog.ProjectOf(ctx, d)
	if err != nil {
		return err
	}
	source := &OldSource{Site: site}
	source.Match, err = site.Match(p.Services, i.Overrides.EmptyVolumes)
	if err != nil {
		return err
	}
	if err := hostOf(site).CheckData(i, source.Match); err != nil {
		return err
	}
	r.findRehearsal(source, p)
	if err := r.WantDraft(ctx, c, source.draftOf(c, p)); err != nil {
		return err
	}
	source.Node, err = plan.NodeOfArrivals(c.Project.Entries(c.Project.Draft.Consents.Arriving))
	if err != nil {
		return err
	}
	if err := r.openSource(ctx, c, source); err != nil {
		return err
	}
	source.describeIn(c)
	return nil
}

// findRehearsal empties places only if the whole application is on one node, which then gets all data.
func (r *Reader) findRehearsal(s *OldSource, p catalog.Project) {
	for _, revision := range r.Catalog.Groups[p.Draft.Group].Revisions {
		s.FollowsRehearsal = s.FollowsRehearsal || strings.HasPrefix(revision.Note, rehearsalNote)
	}
	nodes := r.Catalog.NodesFor(p.Draft.Selector, project.Placement{})
	if s.FollowsRehearsal && len(nodes) == 1 {
		s.Emptied = s.Uncopied(p.Draft.Group, p.Services)
	}
}

// empties takes a name of project.Service.Data.
func (s *OldSource) empties(place string) bool {
	return slices.ContainsFunc(s.Emptied, func(m transfer.Mount) bool { return m.Name == place })
}

func (r *Reader) checkNotMovedIn(ctx context.Context, name string, site *oldsite.Site) error {
	if r.Catalog.InEffect(name).Digest == "" {
		return nil
	}
	hasMovedIn, wasRemoved := false, false
	for _, revision := range r.Catalog.Groups[name].Revisions {
		isMove := r.Catalog.CauseOf(ctx, name, revision).Verb == string(plan.MovedIn)
		hasMovedIn = (hasMovedIn || isMove) && revision.Digest != ""
		wasRemoved = wasRemoved || revision.Digest == ""
	}
	return hostOf(site).CheckFirstMove(r.Catalog.Words, name, hasMovedIn, wasRemoved)
}

func hostOf(site *oldsite.Site) plan.OldHost {
	return plan.OldHost{Name: site.Host, Project: site.Project, Architecture: site.Architecture, IsActive: site.IsActive()}
}

// draftOf adds the arrivals to a Change, and returns the project's draft with their consents.
func (s *OldSource) draftOf(c *Change, p catalog.Project) catalog.Draft {
	d, origin := p.Draft, s.Host+"/"+s.Project
	for _, service := range p.Services {
		if slices.ContainsFunc(service.Data, s.Brings) || slices.ContainsFunc(service.Data, s.empties) {
			c.Arrivals = append(c.Arrivals, plan.Arrival{Service: service.Name, Origin: "its first start here, as in a rehearsal"})
			d.Consents.Arriving = append(d.Consents.Arriving, service.Name)
		}
	}
	// A service that only the old host has is no concern of the nodes.
	d.Consents.EmptyVolumes = slices.DeleteFunc(slices.Clone(d.Consents.EmptyVolumes), func(name string) bool {
		return p.Index(name) < 0 && slices.ContainsFunc(s.Containers, func(old oldsite.Container) bool { return old.Service == name })
	})
	d.Note, d.Cause = "adopt "+origin, project.Cause{Verb: string(plan.MovedIn)}
	d.Confinement = catalog.Release
	if c.Intent.MoveIn.Rehearses {
		d.Note, d.Cause = rehearsalNote+origin, project.Cause{}
		d.Confinement = catalog.Confine
	}
	return d
}

// openSource has the old host run the program of the node, and measure the data.
func (r *Reader) openSource(ctx context.Context, c *Change, s *OldSource) error {
	if err := r.Catalog.RequireUpdated(s.Node); err != nil {
		return err
	}
	program, architecture, err := r.node(c.Intent.Application, s.Node).Program(ctx)
	if err != nil {
		return err
	}
	if err := hostOf(s.Site).CheckArchitecture(s.Node, architecture); err != nil {
		return err
	}
	conn, err := s.OpenSource(ctx, program, s.Match)
	if err != nil {
		return err
	}
	client := transfer.NewClient(ctx, func(host, text string) { r.Say(host + ": " + text) })
	r.clients = append(r.clients, client)
	s.Session = client.Open(s.Host, conn)
	return s.CheckOffer(c)
}

// CheckOffer fails if the old host has data that the Change would lose. Only its first call measures the data.
func (s *OldSource) CheckOffer(c *Change) error {
	offer, err := s.Session.Call(transfer.Request{Verb: transfer.Offer, Mounts: s.Mounts()})
	if err != nil {
		return err
	}
	return s.Take(offer.Mounts, c.Project.Services, c.Intent.Overrides.ReplaceFiles)
}

// Close ends the sessions that plans have opened.
func (r *Reader) Close() {
	for _, client := range r.clients {
		client.Close()
	}
}

// describeIn sets the facts and the notes of a Change.
func (s *OldSource) describeIn(c *Change) {
	const noticeable = 1 << 20 // bytes; most containers write some sockets and caches
	c.Source = s
	c.Old = &plan.OldProject{Host: s.Host, IsActive: s.IsActive(), Rehearses: c.Intent.MoveIn.Rehearses, Left: map[string][]string{}, Variables: map[string][]string{}}
	c.Old.Containers = containersOf(s.Site)
	c.Old.Name, c.Old.Members = s.Project, s.Members()
	c.notef("from the project %s on %s:", s.Project, s.Host)
	for _, arriving := range s.Copies {
		c.notef("  %s of %s: %s", arriving.Mount, arriving.Service, size.Human(uint64(max(arriving.Bytes, 1<<10))))
	}
	for _, service := range c.Project.Services {
		for _, place := range service.Data {
			if s.Brings(place) && service.ShipsInto(place) && !slices.Contains(c.Intent.Overrides.ReplaceFiles, service.Name) {
				c.notef("  %s of %s: the copy takes the place of the project's files; to write those over it, add --replace-files %[2]s", place, service.Name)
			}
		}
	}
	for _, use := range s.Shipped {
		c.notef("  %s of %s: not copied; the project's own files take its place", use.Mount, use.Service)
	}
	for _, use := range s.Remote {
		c.notef("  %s of %s: on a network file system, and not copied", use.Mount, use.Service)
	}
	for _, use := range s.Left {
		c.Old.Left[use.Service] = append(c.Old.Left[use.Service], use.String())
	}
	for _, old := range s.Containers {
		if c.Project.Index(old.Service) < 0 {
			c.notef("  service %s: not moved, because the Compose file lacks it", old.Service)
		} else if old.Written > noticeable {
			c.notef("  the files of %s that are in no volume: %s, not copied; 'docker diff %[1]s' there lists those that have changed", old.Name, size.Human(uint64(old.Written)))
		}
	}
	for _, service := range c.Project.Services {
		for _, place := range service.WrittenData() {
			if s.empties(place) {
				c.notef("  nothing for %s of %s, which starts empty; what the rehearsal has written there is set aside", place, service.Name)
			} else if !s.Brings(place) && !service.HasOnNetwork(place) {
				c.notef("  nothing for %s of %s, which keeps what it has here, also from a rehearsal", place, service.Name)
			}
		}
		variables := service.Environment()
		maps.Copy(variables, service.Variables)
		if names := s.Differences(service.Name, variables); len(names) > 0 {
			c.Old.Variables[service.Name] = names
		}
	}
}

// findDomainsElsewhere counts a domain that this host cannot resolve too.
func (r *Reader) findDomainsElsewhere(ctx context.Context, c *Change) {
	if c.Old == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	isElsewhere := func(address netip.Addr) bool {
		isAt := func(node string) bool {
			return r.Catalog.Nodes[node].Address == address.Unmap() || r.Catalog.Nodes[node].SecondAddress == address.Unmap()
		}
		return !slices.ContainsFunc(c.Proxy.Nodes, isAt)
	}
	for _, route := range c.Wanted.Revision.Routes {
		found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", route.Host+".")
		if (err != nil || slices.ContainsFunc(found, isElsewhere)) && !slices.Contains(c.Old.Elsewhere, route.Host) {
			c.Old.Elsewhere = append(c.Old.Elsewhere, route.Host)
		}
	}
}
