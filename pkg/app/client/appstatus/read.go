package appstatus

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	storeTimeout = 5 * time.Second
	nodeTimeout  = 30 * time.Second
)

// A Depth says how much a Reader finds out. Each depth includes the depths before it.
type Depth int

// The depths.
const (
	Public Depth = iota // what every role can read in the store
	Live                // what the containers do now
	Brief               // the definitions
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

	expected []registry.Node // see Expecting
	memory   catalog.Memory  // see Remembering

	tags   memo[[]finding.Finding]
	stored memo[map[string][]project.Stored]
}

// Read returns the application with a name, if there is one, or all for "". It needs no quorum.
func (r *Reader) Read(ctx context.Context, name string) ([]Application, error) {
	var early inquiry
	if name != "" && r.Depth >= Live && len(r.expected) > 0 && r.mayAsk(name) {
		early = r.inquire(ctx, name, r.expected)
		defer early.cancel()
	}
	all, snapshot, err := r.readStore(ctx, name)
	if err != nil {
		return nil, err
	}
	s := r.newSurvey(ctx, snapshot, all)
	s.early = early
	apps := make([]Application, len(all))
	var readers sync.WaitGroup
	for i, f := range all {
		readers.Go(func() {
			if r.mayAsk(f.Name) {
				s.complete(ctx, &f)
			}
			apps[i] = describe(f, r.Words)
		})
	}
	readers.Wait()
	return apps, nil
}

// takeSnapshot does without a quorum if it has to.
func (r *Reader) takeSnapshot(ctx context.Context) (snapshot clientv3.KV, hasQuorum bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*storeTimeout)
	defer cancel()
	brief, cancelBrief := context.WithTimeout(ctx, storeTimeout)
	defer cancelBrief()
	if r.Depth >= Brief {
		snapshot, err = records.SnapshotWith(brief, r.Store, r.memory.Prefixes())
	} else {
		snapshot, err = records.Snapshot(brief, r.Store, false)
	}
	if !local.NoQuorum(err) {
		return snapshot, true, err
	}
	snapshot, err = records.Snapshot(ctx, r.Store, false, keyspace.Stale())
	return snapshot, false, err
}

// readStore returns what every role knows of the applications, and the records.Snapshot that it comes from.
func (r *Reader) readStore(ctx context.Context, name string) (all []facts, snapshot clientv3.KV, err error) {
	snapshot, hasQuorum, err := r.takeSnapshot(ctx)
	if err != nil {
		return nil, nil, err
	}
	statuses, err := records.List(ctx, snapshot)
	if err != nil {
		return nil, nil, err
	}
	entries, _, err := registry.List(ctx, snapshot)
	if err != nil {
		return nil, nil, err
	}
	proxy, err := records.ReadProxy(ctx, snapshot, statuses)
	if err != nil {
		return nil, nil, err
	}
	var locks []discovery.Candidate
	if hasQuorum {
		locks, err = discovery.Candidates(ctx, snapshot)
	}
	if err != nil {
		return nil, nil, err
	}
	isRehearsal, err := records.IsRehearsal(ctx, snapshot)
	if err != nil {
		return nil, nil, err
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
			f := facts{Facts: common, nodes: nodes, isRehearsal: isRehearsal}
			f.Status, f.Placed = s, records.NodesOfServices(s.Goal(), entries)
			all = append(all, f)
		}
	}
	return all, snapshot, nil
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

func (r *Reader) isOperator() bool { return r.mayAsk("") }

// At returns a Reader for the same caller, with another depth.
func (r *Reader) At(depth Depth) *Reader {
	return &Reader{Store: r.Store, Access: r.Access, Nodes: r.Nodes, Words: r.Words, Depth: depth, expected: r.expected, memory: r.memory}
}

// Glance is how long a command that only looks waits for a site.
const Glance = 3 * time.Second

// Visiting returns a Reader for the same caller that also has the sites requested.
func (r *Reader) Visiting(patience time.Duration) *Reader {
	visiting := r.At(r.Depth)
	visiting.Visits = patience
	return visiting
}
