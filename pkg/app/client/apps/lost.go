package apps

import (
	"context"
	"encoding/json"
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
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file plans what comes back after the loss of a node, also without a quorum. lost_run.go carries that out.

// lostKey has a lostRecord, which outlasts the node's own record so that the command can be repeated.
func lostKey(node string) string { return layout.Groups + "lost/" + node }

type lostRecord struct {
	Node registry.Node `json:"node"`
	// IsDone says that a command has tried every application.
	IsDone bool `json:"done,omitempty"`
}

// A LostNode is a node that is gone for good, with the cluster as it was when that was read.
type LostNode struct {
	registry.Node
	// IsRemoved says that the cluster no longer has it. Another node may have its name.
	IsRemoved bool

	groups *catalog.Catalog
}

// FindLost reads what a replica knows of a node that is said to be lost. It changes nothing.
func (c *Client) FindLost(ctx context.Context, name string, hasQuorum bool) (LostNode, error) {
	store := c.Store.KV
	if !hasQuorum {
		store = clientv3.NewKVFromKVClient(replicaCopy{clientv3.RetryKVClient(c.Store)}, c.Store)
	}
	l := LostNode{Node: registry.Node{Name: name}, IsRemoved: true, groups: catalog.New(records.New(), store)}
	l.groups.Words = c.Words
	if err := l.groups.Refresh(ctx); err != nil {
		return l, err
	}
	var record lostRecord
	value, err := keys.Get(ctx, store, lostKey(name))
	if err == nil && value != nil {
		err = json.Unmarshal(value, &record)
	}
	if err != nil {
		return l, fmt.Errorf("cannot read an earlier replacement of %s: %w", name, err)
	}
	var present registry.Node // the catalog's has further labels
	if err := keys.GetJSON(ctx, store, layout.Nodes+name, &present); err != nil {
		return l, err
	}
	isUnfinished := value != nil && (!record.IsDone || hasDataOn(l.groups, record.Node))
	_, isUp := l.groups.Live[name]
	switch {
	case present.Name != "" && isUnfinished && present.ID != record.Node.ID && !isUp:
		return l, fmt.Errorf("%s has taken the name of a lost node, and is down; start it or, if it is lost too, run 'nodectl remove %[1]s' first", name)
	case present.Name != "" && (!isUnfinished || present.ID == record.Node.ID):
		l.Node, l.IsRemoved = present, false
	case value != nil:
		l.Node = record.Node
	case !l.isMissed():
		return l, registry.UnknownError(name)
	}
	return l, nil
}

func hasDataOn(groups *catalog.Catalog, n registry.Node) bool {
	isThere := func(p project.Placement) bool { return p.Home == project.Home{Node: n.Name, Machine: n.MachineID} }
	for name, r := range groups.Rollouts {
		if slices.ContainsFunc(slices.Concat(r.Stable.Services, groups.InEffect(name).Services), isThere) {
			return true
		}
	}
	return false
}

// isMissed reports whether an application still names a node that `nodectl remove` has removed.
func (l LostNode) isMissed() bool {
	for name := range l.groups.Groups {
		r := l.groups.InEffect(name)
		namesIt := func(p project.Placement) bool {
			return p.Home.Node == l.Name || slices.Contains(strings.Split(r.Selector.String()+","+p.Constraints.String(), ","), project.NameLabel+"="+l.Name)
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

// Bequeath gives a successor the labels of the lost node, and returns the keys for which it keeps a value of its own.
// It grants only what an operator has granted, because only such labels give a node secrets.
func (l LostNode) Bequeath(successor *registry.Node) (kept []string) {
	labels, granted := registry.Labels{}, registry.Labels{}
	maps.Copy(labels, successor.Labels)
	maps.Copy(granted, successor.Granted)
	for _, key := range slices.Sorted(maps.Keys(l.Labels)) {
		if own, has := labels[key]; has && own != l.Labels[key] {
			kept = append(kept, key)
			continue
		}
		labels[key] = l.Labels[key]
		if value, isGranted := l.Granted[key]; isGranted {
			granted[key] = value
		}
	}
	successor.Labels, successor.Granted = labels, granted
	return kept
}

// Consent is what the replacement needs without --yes.
func (l LostNode) Consent() plan.Consent {
	return plan.Consent{Asks: true, Risk: "removes " + l.Name + " for good, with all that was written there since the last backups"}
}

// A LostPlan says what comes back on a successor.
type LostPlan struct {
	Lines []string
	// Refusal is set if the successor must not even get the lost node's place.
	Refusal error
	// Domains are those of the lost node's proxy, whose DNS records have to lead to the successor.
	Domains []string

	order []string
	needs map[string][]string
}

// Plan takes the successor with the labels that it will have, and the data that the operator gives up, as APPLICATION or
// APPLICATION/SERVICE.
func (l LostNode) Plan(ctx context.Context, successor registry.Node, givenUp []string, now time.Time) (p LostPlan) {
	s := facts.Succession{Catalog: l.groups, Lost: l.Node, Successor: successor}
	var all []plan.Stranded
	var others []string
	for _, name := range s.Groups() {
		if r := l.groups.InEffect(name); len(r.Services) == 0 {
			if !r.Selector.Matches(records.WithFacts(successor).Labels) {
				others = append(others, fmt.Sprintf("%s: the selector %q of this config does not match %s; change it with 'nodectl group set'", name, r.Selector, successor.Name))
			}
			continue
		}
		a, err := s.Stranded(ctx, name)
		if err != nil { // its turn tries again, and reports that
			others = append(others, fmt.Sprintf("%s: cannot tell what it needs: %v", name, err))
		}
		all = append(all, a)
	}
	all, p.needs = plan.InOrderOfNeed(all)
	for _, a := range all {
		rescue := a.Recovery(givenUp)
		p.order = append(p.order, a.Name)
		if len(a.Services) > 0 {
			p.Lines = append(p.Lines, rescue.Lines(successor.Name, now)...)
		}
		if rescue.StartsByItself() {
			p.Refusal = fmt.Errorf("nothing was changed, because %s would start with empty per-node volumes: %w", a.Name, rescue.Refusal())
		}
	}
	p.Lines = append(p.Lines, others...)
	if slices.Contains(p.order, ProxyApplication) {
		p.Domains = l.domains()
	}
	if err := l.checkGivenUp(givenUp); err != nil {
		p.Refusal = err
	}
	return p
}

func (l LostNode) domains() []string {
	hosts := map[string]bool{}
	for name := range l.groups.Groups {
		for _, route := range l.groups.InEffect(name).Routes {
			hosts[route.Host] = true
		}
	}
	return slices.Sorted(maps.Keys(hosts))
}

func (l LostNode) checkGivenUp(givenUp []string) error {
	for _, operand := range givenUp {
		name, service, hasService := strings.Cut(operand, "/")
		isMeant := func(p project.Placement) bool { return !hasService || p.Name == service }
		if !slices.ContainsFunc(l.groups.InEffect(name).Services, isMeant) {
			return fmt.Errorf("--empty-volumes takes APPLICATION or APPLICATION/SERVICE, and the cluster has no %q", operand)
		}
	}
	return nil
}

// RememberLost must come BEFORE the node is removed, which deletes its labels.
func (c *Client) RememberLost(ctx context.Context, l LostNode) error {
	return c.recordLost(ctx, lostRecord{Node: l.Node})
}

func (c *Client) recordLost(ctx context.Context, record lostRecord) error {
	value, _ := json.Marshal(record) // no field can fail
	if _, err := keys.Commit(ctx, c.Store, nil, clientv3.OpPut(lostKey(record.Node.Name), string(value))); err != nil {
		return fmt.Errorf("cannot record the replacement of %s: %w", record.Node.Name, err)
	}
	return nil
}
