package ingress

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	groupkeys "github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// keys are the keys of the store that the routes depend on. Each map is nil until it has been read.
type keys struct {
	groups    map[string]rollout.Group
	rollouts  map[string]rollout.Rollout
	nodes     map[string]registry.Node
	instances map[string]service.Instance
}

func (k keys) isKnown() bool {
	return k.groups != nil && k.rollouts != nil && k.nodes != nil && k.instances != nil
}

// A view is what one proxy knows of the cluster. It stays as it is while the store is away.
type view struct {
	node      string
	own       *OwnServices
	changed   atomic.Bool // in more than the instances
	isUnsaved atomic.Bool

	mu        sync.Mutex
	keys      // from the copy on disk, until all of mirrored have been read
	mirrored  keys
	lastKnown map[string][]service.Instance // by name; see memory.go
	hashes    map[string]string             // of passwords, by their keys in the store; see passwords.go
	silent    map[string]bool               // the nodes for which the store cannot speak
}

func (v *view) follow(ctx context.Context, store *clientv3.Client, tasks *sync.WaitGroup) {
	tasks.Go(func() { copyKeys(ctx, store, groupkeys.Specs, v, &v.mirrored.groups, records.KeepLocks) })
	tasks.Go(func() { copyKeys(ctx, store, groupkeys.Rollouts, v, &v.mirrored.rollouts, nil) })
	tasks.Go(func() { copyKeys(ctx, store, registry.Nodes, v, &v.mirrored.nodes, nil) })
	tasks.Go(func() { copyKeys(ctx, store, layout.Services, v, &v.mirrored.instances, nil) })
}

// copyKeys passes each value through adjust, unless that is nil.
func copyKeys[T any](ctx context.Context, store *clientv3.Client, prefix keyspace.Map[T], v *view, into *map[string]T, adjust func(T) T) {
	put := func(all map[string]T, kv *mvccpb.KeyValue) {
		name := strings.TrimPrefix(string(kv.Key), string(prefix))
		delete(all, name)
		value, isValid := prefix.At(name).Decode(kv.Value)
		if !isValid { // a deletion has no value
			return
		}
		if adjust != nil {
			value = adjust(value)
		}
		all[name] = value
	}
	update := func(change func()) {
		v.mu.Lock()
		defer v.mu.Unlock()
		wasKnown := v.mirrored.isKnown()
		change()
		if !v.mirrored.isKnown() {
			return
		}
		v.keys = v.mirrored
		v.isUnsaved.Store(true)
		if prefix != layout.Services || !wasKnown {
			v.changed.Store(true)
		}
	}
	mirror.Follow(ctx, store, prefix.Range(), mirror.Follower{
		Load: func() (func(*mvccpb.KeyValue), func()) {
			all := map[string]T{}
			return func(kv *mvccpb.KeyValue) { put(all, kv) }, func() { update(func() { *into = all }) }
		},
		Change: func(changes []*mvccpb.Event) {
			update(func() {
				for _, change := range changes {
					put(*into, change.Kv)
				}
			})
		},
		Failed: func(error) {}, // the node reports a store that is away
	})
}

// A revision is one version of a group.
type revision struct {
	rollout.Revision
	group string
}

// revisions returns the revisions whose containers may run now, a group's goal first.
func (v *view) revisions() (all []revision) {
	for _, name := range slices.Sorted(maps.Keys(v.rollouts)) {
		state := v.rollouts[name]
		numbers := []int{state.Goal().Number, state.Stable.Number}
		if state.Phase == rollout.Reverting {
			numbers = append(numbers, state.Target.Number)
		}
		for _, number := range slices.Compact(numbers) {
			if r, found := v.groups[name].Find(number); found { // the rollout's own copy may lack the routes
				all = append(all, revision{r, name})
			}
		}
	}
	return all
}

// isSettled reports whether a route belongs to a group that is not being rolled out.
func (v *view) isSettled(route project.Route) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, state := range v.rollouts {
		if stable, _ := v.groups[name].Find(state.Stable.Number); slices.ContainsFunc(stable.Routes, route.Equal) {
			return state.Goal().Number == stable.Number && state.Phase != rollout.Reverting
		}
	}
	return false
}

func (v *view) proxyRevision() int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.rollouts[project.ProxyGroup].Stable.Number
}

// runs reports whether a revision puts a service on a node.
func runs(r rollout.Revision, name string, n registry.Node) bool {
	facts := project.Facts(n.Labels, n.Name, n.MachineID, n.Replica)
	return r.Selector.Matches(facts) && slices.ContainsFunc(r.Services, func(p project.Placement) bool { return p.Name == name && p.Matches(facts) })
}

// A site is a name that the proxy serves.
type site struct {
	project.Route
	group     string
	isStopped bool
	waits     bool   // Caddy is not to order its certificate yet
	pem       string // the owner's certificate with its key
	refusal   error  // why it gets no certificate here

	settings project.SiteSettings
	isLocked bool   // then settings has the login, which may come from another revision
	hash     string // of its password
	pass     string // see account.pass
	closed   error  // why it responds only with 503

	paths []site // of a domain that has routes by path; see routes
}

func (s site) asksForPassword() bool { return s.isLocked && s.settings.Redirect == "" }

func (s site) usesACME() bool { return s.Certificate == "" && s.refusal == nil }

// A member is a node of the cluster.
type member struct {
	registry.Node
	isProxy bool
}

// sites returns them sorted by name, for the proxy on one node.
func (v *view) sites(node string) (sites []site, members []member, isKnown bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var refusal error
	proxies := 0
	for _, n := range slices.SortedFunc(maps.Values(v.nodes), func(a, b registry.Node) int {
		return cmp.Or(a.Joined.Compare(b.Joined), strings.Compare(a.Name, b.Name))
	}) {
		m := member{n, runs(v.rollouts[project.ProxyGroup].Goal(), project.ProxyService, n)}
		members = append(members, m)
		if m.isProxy {
			proxies++
		}
		if n.Name == node && proxies > project.MaxProxies {
			refusal = finding.Finding{
				Cause:  fmt.Sprintf("only %d proxies get certificates, and more nodes match", project.MaxProxies),
				Remedy: finding.Suggest("choose them with %s", finding.Appctl("https", "", "--selector", "LABELS")),
			}
		}
	}
	revisions := v.revisions()
	for _, r := range revisions {
		for _, route := range r.Routes {
			if project.CheckHost(route.Host) != nil {
				continue
			}
			s := site{Route: route, group: r.group, isStopped: slices.Contains(r.Stopped, route.Service), refusal: refusal}
			s.settings, s.closed = route.SiteSettings, route.CheckSettings()
			lock, isLocked := lockOf(revisions, r.group, route)
			s.isLocked, s.settings.Login = isLocked, lock.Login
			sites = append(sites, s)
		}
	}
	return joinPaths(sites), members, v.isKnown()
}
