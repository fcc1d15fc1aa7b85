package appstatus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/autoupdate"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/records"
	"github.com/corebox-os/corebox/pkg/cluster/internal/judge"
	"github.com/corebox-os/corebox/pkg/cluster/internal/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/advice"
	"github.com/corebox-os/corebox/pkg/internal/cluster/finding"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

const (
	storeTimeout = 5 * time.Second
	nodeTimeout  = 30 * time.Second
	// parallel leaves most of a node's requests to deploys.
	parallel = 4
)

// A Depth says how much a Reader finds out. Each includes those before it.
type Depth int

// The depths.
const (
	Public Depth = iota // what every role can read in the store
	Brief               // what the containers do now
	Sized               // the data
	Full                // CPU, memory, backups and tags
)

// A Reader has a caller's way to a cluster.
type Reader struct {
	Store  *clientv3.Client
	Access local.Access
	Nodes  nodeapi.Transport
	Depth  Depth
	Words  advice.Words // for the advice in problems and notes
	// Visits is how long to wait for the proxies to request an application's sites now. With 0, their last reports count.
	Visits time.Duration

	tags   memo[[]finding.Finding]
	stored memo[map[string][]project.Stored]
}

// Read returns the application with a name, if there is one, or all for "". It needs no quorum.
func (r *Reader) Read(ctx context.Context, name string) ([]Application, error) {
	all, err := r.readStore(ctx, name)
	if err != nil {
		return nil, err
	}
	apps := make([]Application, len(all))
	var readers sync.WaitGroup
	slots := make(chan struct{}, parallel)
	for i, f := range all {
		slots <- struct{}{}
		readers.Go(func() {
			defer func() { <-slots }()
			if r.Depth > Public && r.mayAsk(f.Name) && len(f.Goal().Services) > 0 {
				r.readCatalog(ctx, &f)
				r.askNodes(ctx, &f)
			}
			if r.Visits > 0 && len(f.Goal().Routes) > 0 && r.mayAsk(f.Name) {
				r.askProxies(ctx, &f)
			}
			apps[i] = describe(f, r.Words)
		})
	}
	readers.Wait()
	return apps, nil
}

// NodesOf returns those that have an application, or should have it.
func (r *Reader) NodesOf(ctx context.Context, name string) (nodes []registry.Node, err error) {
	all, err := r.readStore(ctx, name)
	for _, f := range all {
		for _, m := range f.Members {
			nodes = append(nodes, f.nodes[m.Node])
		}
	}
	return nodes, err
}

func (r *Reader) readStore(ctx context.Context, name string) (all []facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*storeTimeout)
	defer cancel()
	brief, cancelBrief := context.WithTimeout(ctx, storeTimeout)
	defer cancelBrief()
	statuses, err := records.ListCurrent(brief, r.Store)
	hasQuorum := !local.NoQuorum(err)
	if !hasQuorum {
		statuses, err = records.List(ctx, r.Store)
	}
	if err != nil {
		return nil, err
	}
	entries, _, err := registry.List(ctx, r.Store, clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	proxy, err := records.ReadProxy(ctx, r.Store, statuses)
	if err != nil {
		return nil, err
	}
	var locks []discovery.Candidate
	if hasQuorum {
		locks, err = discovery.Candidates(ctx, r.Store)
	}
	if err != nil {
		return nil, err
	}
	common := judge.Facts{HasQuorum: hasQuorum, Now: time.Now(), Proxy: judge.Proxy(proxy), Nodes: map[string]*registry.Status{}, Holders: map[string]string{}}
	nodes := map[string]registry.Node{}
	for _, e := range entries {
		nodes[e.Name], common.Nodes[e.Name] = e.Node, e.Status
	}
	for _, c := range locks {
		if c.State == "active" {
			common.Holders[c.Lock] = c.Node
		}
	}
	for _, s := range statuses {
		isApplication := len(s.Target.Services)+len(s.Stable.Services) > 0
		if isApplication && (name == "" || s.Name == name) {
			f := facts{Facts: common, nodes: nodes}
			f.Status, f.Placed = s, records.NodesOfServices(s.Goal(), entries)
			all = append(all, f)
		}
	}
	return all, nil
}

// mayAsk spares other roles a refusal from every node. It is the nodes that decide.
func (r *Reader) mayAsk(name string) bool {
	pair, err := r.Access.Certificate()
	if r.Access.Cert == "" || err != nil {
		return false
	}
	isOwn := pki.HasRole(pair.Leaf, layout.Deployer) && slices.Contains(pair.Leaf.Subject.OrganizationalUnit, name)
	return isOwn || pki.HasRole(pair.Leaf, layout.Operator)
}

func (r *Reader) readCatalog(ctx context.Context, f *facts) {
	if !f.HasQuorum {
		f.isUnread = true
		return
	}
	c, err := catalog.OpenAs(ctx, r.Store, r.Access, nil)
	if err == nil {
		f.plans, err = c.Services(ctx, f.Name)
	}
	if err == nil && f.Failure != nil {
		f.failedCause = c.CauseOf(ctx, f.Name, f.Target)
	}
	if err == nil && r.Depth == Full {
		f.reports, err = c.Reports(ctx, f.Name)
		p, _ := c.Current(ctx, f.Name) // as for the reports
		f.lacksDestination = len(c.AwaitingDestination(p)) > 0
		f.warnings = append(f.warnings, r.tags.get(ctx, f, time.Hour, func() []finding.Finding { return f.movedTags(ctx, c) })...)
	}
	if err != nil {
		f.isUnread = true
		f.warnings = append(f.warnings, f.cannotLook("cannot read its images and backups: %v", err))
	}
}

func (f facts) movedTags(ctx context.Context, c *catalog.Catalog) []finding.Finding {
	warnings, err := autoupdate.MovedTags(ctx, c, f.Name)
	if err != nil {
		return []finding.Finding{f.cannotLook("cannot tell whether its tags have moved: %v", err)}
	}
	return warnings
}

func (r *Reader) askNodes(ctx context.Context, f *facts) {
	query := ""
	if r.Depth == Full {
		query = "&usage"
	}
	f.Vitals = ask[project.Vitals](ctx, r.Nodes, f, "vitals", query)
	if r.Depth < Sized {
		return
	}
	stored := r.stored.get(ctx, f, 5*time.Minute, func() map[string][]project.Stored { return ask[project.Stored](ctx, r.Nodes, f, "data", "") })
	for _, node := range slices.Sorted(maps.Keys(stored)) {
		for _, s := range stored[node] {
			f.data = append(f.data, Data{node, s})
		}
	}
}

// ask returns the complete responses of the application's nodes that are up, and adds a warning for each other one.
func ask[T project.Vitals | project.Stored](ctx context.Context, transport nodeapi.Transport, f *facts, route, query string) map[string][]T {
	var nodes []registry.Node
	for _, m := range f.Members {
		if !m.Down {
			nodes = append(nodes, f.nodes[m.Node])
		}
	}
	request := nodeapi.Request{Path: fmt.Sprintf("/v1/groups/%s/%s?timeout=%v%s", f.Name, route, nodeTimeout, query), Timeout: nodeTimeout}
	responses := map[string][]T{}
	for _, r := range nodeapi.Ask[T](ctx, transport, nodes, func(string) nodeapi.Request { return request }) {
		if r.Err == nil {
			responses[r.Node] = r.Values
			continue
		}
		f.warnings = append(f.warnings, f.cannotLook("cannot get the %s of %s: %v", route, r.Node, Explain(r.Err)))
		if !errors.Is(r.Err, errors.ErrUnsupported) {
			f.Silent = append(f.Silent, r.Node)
		}
	}
	return responses
}

// askProxies says nothing of one whose release sends no requests.
func (r *Reader) askProxies(ctx context.Context, f *facts) {
	var proxies []registry.Node
	for _, name := range slices.Sorted(maps.Keys(f.Proxy.Certificates)) {
		proxies = append(proxies, f.nodes[name])
	}
	request := nodeapi.Request{Path: fmt.Sprintf("/v1/groups/%s/visits?timeout=%v", f.Name, r.Visits), Timeout: r.Visits + storeTimeout}
	f.Visits = map[string][]project.FreshVisit{}
	for _, response := range nodeapi.Ask[project.FreshVisit](ctx, r.Nodes, proxies, func(string) nodeapi.Request { return request }) {
		f.Visits[response.Node] = response.Values
		if response.Err != nil && !errors.Is(response.Err, errors.ErrUnsupported) {
			f.warnings = append(f.warnings, f.cannotLook("cannot have the proxy on %s request its sites: %v", response.Node, response.Err))
		}
	}
}

// Explain says why a node lacks a route.
func Explain(err error) error {
	if errors.Is(err, errors.ErrUnsupported) {
		return errors.New("it has release 0.5.0 or earlier; update it")
	}
	return err
}

// Follow says what each service of an application does whenever that changes, until ctx ends.
func (r *Reader) Follow(ctx context.Context, name string, replacesData bool, say func(line string)) {
	said := map[string]string{}
	finished := map[string]time.Time{} // the last run that is known to have completed
	waiting := waits{}
	look := func(ctx context.Context, isSilent bool) {
		all, _ := r.readStore(ctx, name) // the caller follows the rollout, and reports its failures
		for _, f := range all {
			for node, services := range ask[project.Vitals](ctx, r.Nodes, &f, "vitals", "") {
				for _, v := range services {
					subject, progress := node+"/"+v.Service, describeProgress(v)
					isNews := said[subject] != progress
					if v.State == project.Completed { // which it also is by an earlier deploy's run
						isNews = v.Finished.After(finished[subject])
					}
					if v.Running == 0 && v.Problem != "" && !v.Finished.IsZero() && v.Finished.Equal(finished[subject]) {
						isNews = false // it was stopped earlier, and waits for its start
					}
					if v.State == project.Completed || isSilent {
						finished[subject] = v.Finished
					}
					if isNews && !isSilent && !v.IsWaiting() {
						say(subject + ": " + progress)
					}
					said[subject] = progress
					if waiting.isDue(subject, v, f.Now) {
						say(subject + ": " + f.describeWait(v, r.Words, replacesData))
					}
				}
			}
		}
	}
	for look(ctx, true); ctx.Err() == nil; look(ctx, false) {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	look(last, false)
}

func describeProgress(v project.Vitals) string {
	switch {
	case v.State == project.Starting, v.Problem != "" && len(v.Containers) < v.Wanted, v.Problem == "has not started":
		return judge.Starting
	case v.Wanted == 0 && v.Running > 0:
		return "stopping"
	case v.Problem != "":
		return v.Problem
	case v.Running > v.Wanted:
		return "handing over"
	case v.Running == 0:
		return string(v.State)
	}
	return fmt.Sprintf("running %d/%d since %s", v.Running, v.Wanted, v.Started.Local().Format(time.TimeOnly))
}

// At returns a Reader for the same caller, with another depth.
func (r *Reader) At(depth Depth) *Reader {
	return &Reader{Store: r.Store, Access: r.Access, Nodes: r.Nodes, Words: r.Words, Depth: depth}
}

// Glance is how long a command that only looks waits for a site.
const Glance = 3 * time.Second

// Visiting returns a Reader for the same caller that also has the sites requested.
func (r *Reader) Visiting(patience time.Duration) *Reader {
	visiting := r.At(r.Depth)
	visiting.Visits = patience
	return visiting
}
