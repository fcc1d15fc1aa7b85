package appstatus

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// parallel leaves most of a node's requests to deploys.
const parallel = 4

// A survey adds the facts that only an operator or a deployer can read, for one call of Read. Its requests do not wait
// for each other, because the caller may be far from the cluster.
type survey struct {
	*Reader
	slots   chan struct{} // for requests to nodes and registries
	early   inquiry
	catalog func() (*catalog.Catalog, error)
	// allVitals has each node's response about all its groups. It is empty unless there are many to ask about.
	allVitals func() map[string]nodeapi.Response[project.GroupVitals]
	// allData is the same for their data.
	allData func() map[string]nodeapi.Response[project.Stored]
}

func (r *Reader) newSurvey(ctx context.Context, snapshot clientv3.KV, all []facts) survey {
	return survey{
		Reader: r, slots: make(chan struct{}, parallel),
		catalog: sync.OnceValues(func() (*catalog.Catalog, error) { return catalog.OpenAt(ctx, snapshot, r.Store, r.Access) }),
		allVitals: sync.OnceValue(func() map[string]nodeapi.Response[project.GroupVitals] {
			return askAboutAll(ctx, r, all, nodeapi.AllVitals)
		}),
		allData: sync.OnceValue(func() map[string]nodeapi.Response[project.Stored] {
			return askAboutAll(ctx, r, all, nodeapi.AllDataInDetail)
		}),
	}
}

func (s survey) takeSlot() (release func()) {
	s.slots <- struct{}{}
	return func() { <-s.slots }
}

// complete gives each request a copy of the facts, for its warnings.
func (s survey) complete(ctx context.Context, f *facts) {
	withVitals, withData, withVisits := *f, *f, *f
	hasServices := len(f.Goal().Services) > 0
	var requests sync.WaitGroup
	var own *catalog.Catalog
	if s.Depth >= Brief && hasServices {
		requests.Go(func() { own = s.readCatalog(ctx, f) })
	}
	if s.Depth >= Live && hasServices {
		requests.Go(func() { s.askVitals(ctx, &withVitals) })
	}
	if s.Depth >= Sized && hasServices {
		requests.Go(func() { s.askData(ctx, &withData) })
	}
	if s.Visits > 0 && len(withVisits.Goal().Routes) > 0 {
		requests.Go(func() { s.askProxies(ctx, &withVisits) })
	}
	requests.Wait()
	f.Vitals, f.data, f.Visits = withVitals.Vitals, withData.data, withVisits.Visits
	f.Silent = slices.Concat(withVitals.Silent, withData.Silent)
	f.warnings = slices.Concat(f.warnings, withVitals.warnings, withData.warnings, withVisits.warnings)
	if own != nil && s.Depth == Full {
		f.readBackups(ctx, own)
	}
}

// readBackups comes AFTER the nodes have said which data they have.
func (f *facts) readBackups(ctx context.Context, c *catalog.Catalog) {
	p, err := WithData(ctx, c, f.Name, f.data)
	if err == nil {
		f.reports, err = c.Reports(ctx, f.Name)
	}
	if err != nil {
		f.isUnread = true
		f.warnings = append(f.warnings, f.cannotLook("cannot read its images and backups: %v", err))
		return
	}
	f.coverage, f.lacksDestination = p.Coverage(), len(c.AwaitingDestination(p)) > 0
}

// WithData returns the project that is in effect, after it has told a catalog what the nodes have found of it.
func WithData(ctx context.Context, c *catalog.Catalog, name string, data []Data) (catalog.Project, error) {
	p, err := c.Current(ctx, name)
	if err != nil {
		return p, err
	}
	found := lists.Map(data, func(d Data) project.Stored { return d.Stored })
	c.NoteStored(p, found)
	return c.Current(ctx, name)
}

// readCatalog returns the application's own fork of the catalog, or nil if that cannot be read.
func (s survey) readCatalog(ctx context.Context, f *facts) *catalog.Catalog {
	if !f.HasQuorum {
		f.isUnread = true
		return nil
	}
	c, err := s.catalog()
	if err == nil {
		c = c.Fork()
	}
	if err == nil && s.memory.Group == f.Name {
		err = c.Recall(ctx, s.memory)
	}
	if err == nil {
		f.plans, err = c.Services(ctx, f.Name)
	}
	if err == nil {
		err = f.readConfinement(ctx, c)
	}
	if err == nil && s.Depth != Brief {
		f.restored = c.Restored(ctx, f.Name)
	}
	if err == nil && f.Failure != nil {
		f.savedBefore, f.saved = c.FirstSaved(ctx, f.Name, f.Target, c.CauseOf(ctx, f.Name, f.Target))
	}
	if err == nil && s.Depth == Full {
		f.warnings = append(f.warnings, s.tags.get(ctx, f, time.Hour, func() []finding.Finding { return s.movedTags(ctx, f, c) })...)
	}
	if err != nil {
		f.isUnread = true
		f.warnings = append(f.warnings, f.cannotLook("cannot read its images and backups: %v", err))
		return nil
	}
	return c
}

func (f *facts) readConfinement(ctx context.Context, c *catalog.Catalog) error {
	now, err := c.StateAt(ctx, f.Name, c.InEffect(f.Name))
	f.confinement = cmp.Or(c.WhyUnconfined(ctx, f.Name, c.ServicesAt(ctx, f.Name, now.Revision)), now.DescribeConfinement())
	return err
}

func (s survey) movedTags(ctx context.Context, f *facts, c *catalog.Catalog) []finding.Finding {
	defer s.takeSlot()()
	warnings, err := c.MovedTags(ctx, f.Name)
	if err != nil {
		return []finding.Finding{f.cannotLook("cannot tell whether its tags have moved: %v", err)}
	}
	return warnings
}

// askAboutAll sends each node one request, if one for each application would have to wait for a slot.
func askAboutAll[T project.GroupVitals | project.Stored](ctx context.Context, r *Reader, all []facts, route nodeapi.Route[nodeapi.None, T]) map[string]nodeapi.Response[T] {
	if len(all) <= parallel || r.Depth == Full || !r.isOperator() {
		return nil
	}
	nodes := map[string]registry.Node{}
	for _, f := range all {
		for _, n := range f.liveNodes() {
			nodes[n.Name] = n
		}
	}
	responses := map[string]nodeapi.Response[T]{}
	for _, response := range route.Ask(ctx, r.Nodes, slices.Collect(maps.Values(nodes)), nodeTimeout, nodeapi.None{}) {
		responses[response.Node] = response
	}
	return responses
}

func (s survey) askVitals(ctx context.Context, f *facts) {
	var responses []nodeapi.Response[project.Vitals]
	var unasked []registry.Node
	for _, n := range f.liveNodes() {
		if response, isAsked := s.allVitals()[n.Name]; isAsked {
			responses = append(responses, vitalsOf(f.Name, response))
		} else {
			unasked = append(unasked, n)
		}
	}
	query := nodeapi.VitalsQuery{Group: f.Name, Usage: s.Depth == Full}
	defer s.takeSlot()()
	responses = append(responses, s.vitals(ctx, s.early, unasked, query)...)
	f.Vitals = completeOnes(f, "vitals", responses)
}

// vitalsOf picks a group from a node's response about all. A complete one lacks only the groups that the node does not have.
func vitalsOf(group string, all nodeapi.Response[project.GroupVitals]) nodeapi.Response[project.Vitals] {
	response := nodeapi.Response[project.Vitals]{Node: all.Node}
	at := slices.IndexFunc(all.Values, func(v project.GroupVitals) bool { return v.Group == group })
	switch {
	case at < 0:
		response.Err = all.Err
	case all.Values[at].Failure != "":
		response.Err = errors.New(all.Values[at].Failure)
	default:
		response.Values = all.Values[at].Services
	}
	return response
}

func (s survey) askData(ctx context.Context, f *facts) {
	stored := s.stored.get(ctx, f, 5*time.Minute, func() map[string][]project.Stored {
		return completeOnes(f, "data", s.dataOf(ctx, f))
	})
	for _, node := range slices.Sorted(maps.Keys(stored)) {
		for _, place := range stored[node] {
			f.data = append(f.data, Data{Node: node, Stored: place})
		}
	}
}

// dataOf asks a node about one group if it has not told about all. One group may have held up the others.
func (s survey) dataOf(ctx context.Context, f *facts) (responses []nodeapi.Response[project.Stored]) {
	var unasked []registry.Node
	for _, n := range f.liveNodes() {
		response, isAsked := s.allData()[n.Name]
		if !isAsked || response.Err != nil {
			unasked = append(unasked, n)
			continue
		}
		response.Values = slices.DeleteFunc(slices.Clone(response.Values), func(d project.Stored) bool { return d.Group != f.Name })
		responses = append(responses, response)
	}
	defer s.takeSlot()()
	return append(responses, nodeapi.Data.Ask(ctx, s.Nodes, unasked, nodeTimeout, nodeapi.Group{Name: f.Name})...)
}

// StoredOn returns the data that an application has on one node.
func (r *Reader) StoredOn(ctx context.Context, name string, node registry.Node) ([]project.Stored, error) {
	return nodeapi.Data.AskOne(ctx, r.Nodes, node, nodeTimeout, nodeapi.Group{Name: name})
}

// DataAfterRemoval asks the nodes again, because a removal saves the data in a container's own files as a leftover.
// For a node that does not respond, the earlier status counts.
func (r *Reader) DataAfterRemoval(ctx context.Context, before Application) (kept []Data) {
	nodes := slices.DeleteFunc(before.LiveNodes(), func(n registry.Node) bool { return !slices.Contains(before.Nodes, n.Name) })
	kept = slices.Clone(before.Data)
	for _, response := range nodeapi.Data.Ask(ctx, r.Nodes, nodes, nodeTimeout, nodeapi.Group{Name: before.Name}) {
		if response.Err != nil {
			continue
		}
		kept = slices.DeleteFunc(kept, func(d Data) bool { return d.Node == response.Node })
		for _, stored := range response.Values {
			kept = append(kept, Data{Node: response.Node, Stored: stored})
		}
	}
	slices.SortStableFunc(kept, func(a, b Data) int { return cmp.Compare(a.Node, b.Node) })
	return slices.DeleteFunc(kept, func(d Data) bool { return !d.IsKept() })
}

// liveNodes returns the application's nodes that are up.
func (f *facts) liveNodes() (nodes []registry.Node) {
	for _, m := range f.Members {
		if !m.Down {
			nodes = append(nodes, f.nodes[m.Node])
		}
	}
	return nodes
}

// completeOnes returns the values of the complete responses by node, and adds a warning for each other one.
func completeOnes[T project.Vitals | project.Stored](f *facts, what string, responses []nodeapi.Response[T]) map[string][]T {
	values := map[string][]T{}
	for _, r := range responses {
		if r.Err == nil {
			values[r.Node] = r.Values
			continue
		}
		f.warnings = append(f.warnings, f.cannotLook("cannot get the %s of %s: %v", what, r.Node, r.Err))
		f.Silent = append(f.Silent, r.Node)
	}
	return values
}

func (s survey) askProxies(ctx context.Context, f *facts) {
	defer s.takeSlot()()
	proxies := lists.Map(slices.Sorted(maps.Keys(f.Proxy.Certificates)), func(name string) registry.Node { return f.nodes[name] })
	f.Visits = map[string][]project.FreshVisit{}
	for _, response := range nodeapi.Visits.Ask(ctx, s.Nodes, proxies, s.Visits, nodeapi.Group{Name: f.Name}) {
		f.Visits[response.Node] = response.Values
		if response.Err != nil {
			f.warnings = append(f.warnings, f.cannotLook("cannot have the proxy on %s request its sites: %v", response.Node, response.Err))
		}
	}
}
