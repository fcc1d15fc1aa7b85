package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads the facts of `nodectl replace --lost`, also without a quorum.

// A Loss is a node that is said to be gone for good, with the cluster as it was when that was read.
type Loss struct {
	Node   registry.Node
	groups *catalog.Catalog
}

// FindLost reads what a replica knows of a node. It changes nothing.
func (c *Client) FindLost(ctx context.Context, name string, hasQuorum bool) (l Loss, err error) {
	store := c.Store.KV
	if !hasQuorum {
		store = clientv3.NewKVFromKVClient(replicaCopy{clientv3.RetryKVClient(c.Store)}, c.Store)
	}
	l.groups = catalog.New(records.New(), store)
	l.groups.Words = c.Words
	if err := l.groups.Refresh(ctx); err != nil {
		return l, err
	}
	t := succession.Trace{Name: name, IsNamed: namesNode(l.groups, name)}
	t.Journal, err = readJournal(ctx, store, succession.ReplaceLost.JournalKey(name))
	if err != nil {
		return l, err
	}
	t.Present, err = registry.Nodes.At(name).Get(ctx, store) // the catalog's has further labels
	if err != nil {
		return l, err
	}
	_, t.IsUp = l.groups.Live[name]
	t.HasData = hasDataOn(l.groups, t.Journal.Lost)
	l.Node, err = t.Lost()
	return l, err
}

func hasDataOn(groups *catalog.Catalog, n registry.Node) bool {
	isThere := func(p project.Placement) bool {
		return p.DataNode == project.DataNode{Node: n.Name, Machine: n.MachineID}
	}
	for name, r := range groups.Rollouts {
		if slices.ContainsFunc(slices.Concat(r.Stable.Services, groups.InEffect(name).Services), isThere) {
			return true
		}
	}
	return false
}

func namesNode(groups *catalog.Catalog, node string) bool {
	for name := range groups.Groups {
		r := groups.InEffect(name)
		namesIt := func(p project.Placement) bool {
			return p.DataNode.Node == node || slices.Contains(strings.Split(r.Selector.String()+","+p.Constraints.String(), ","), project.NameLabel+"="+node)
		}
		if slices.ContainsFunc(r.Services, namesIt) {
			return true
		}
	}
	return false
}

// A replicaCopy reads what one replica has, whether or not there is a quorum.
type replicaCopy struct{ pb.KVClient }

func (r replicaCopy) Range(ctx context.Context, request *pb.RangeRequest, options ...grpc.CallOption) (*pb.RangeResponse, error) {
	request.Serializable = true
	return r.KVClient.Range(ctx, request, options...)
}

func (r replicaCopy) Txn(ctx context.Context, request *pb.TxnRequest, options ...grpc.CallOption) (*pb.TxnResponse, error) {
	for _, op := range request.Success {
		if read := op.GetRequestRange(); read != nil {
			read.Serializable = true
		}
	}
	return r.KVClient.Txn(ctx, request, options...)
}

// PlanLost leaves the plan's refusal to Propose.
func (c *Client) PlanLost(ctx context.Context, r Replacement, l Loss, s succession.Survey) *Procedure {
	p := &Procedure{client: c, request: r, survey: s, Old: s.Lost}
	if !r.IsPending {
		p.request.New = s.Successor.Name
	}
	p.planLostFrom(ctx, l.groups)
	return p
}

// planLost needs a quorum.
func (p *Procedure) planLost(ctx context.Context) (err error) {
	c := p.client
	if err := c.reopen(ctx); err != nil {
		return err
	}
	p.journal, err = readJournal(ctx, c.Store, succession.ReplaceLost.JournalKey(p.Old.Name))
	if err != nil {
		return err
	}
	p.journal.Lost, p.journal.IsDone = p.Old, false
	if _, isUp := c.groups().Live[p.Old.Name]; isUp && c.groups().Nodes[p.Old.Name].ID == p.Old.ID {
		p.survey.Signs = []string{"it has come back"}
	}
	if !p.request.IsPending {
		p.survey.Successor, _, err = registry.Get(ctx, c.Store, p.request.New)
	}
	if err != nil {
		return err
	}
	p.planLostFrom(ctx, c.groups())
	return nil
}

func (p *Procedure) planLostFrom(ctx context.Context, groups *catalog.Catalog) {
	f := succession.LostFacts{Survey: p.survey, GivenUp: p.request.GivenUp, Now: time.Now(), Services: map[string][]string{}}
	f.WithoutDisks, f.Records = p.request.WithoutDisks, groups.Places[p.Old.Name]
	if p.request.IsPending {
		f.Server = p.request.New
	}
	present, exists := groups.Nodes[p.Old.Name]
	f.IsRemoved = !exists || present.ID != p.Old.ID
	hosts := map[string]bool{}
	for name := range groups.Groups {
		for _, s := range groups.InEffect(name).Services {
			f.Services[name] = append(f.Services[name], s.Name)
		}
		for _, route := range groups.InEffect(name).Routes {
			hosts[route.Host] = true
		}
	}
	f.Domains = slices.Sorted(maps.Keys(hosts))
	p.New = p.survey.Heir()
	reader := facts.Succession{Catalog: groups, Lost: p.Old, Successor: p.New}
	for _, name := range reader.Groups() {
		if len(f.Services[name]) == 0 {
			f.Configs = append(f.Configs, succession.Group{Name: name, Selector: groups.InEffect(name).Selector})
			continue
		}
		a, err := reader.Stranded(ctx, name)
		if err != nil {
			f.Unread = append(f.Unread, fmt.Sprintf("%s: cannot tell what it needs: %v", name, err))
		}
		f.Stranded = append(f.Stranded, a)
	}
	p.Plan = succession.MakeLost(f)
}
