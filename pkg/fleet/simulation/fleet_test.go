//go:build !client

// Package simulation runs a fleet in one process and in simulated time. The controllers, and each node's follower and asker, are the
// real ones, on the store of package kvtest. The nodes' services, updaters and health gates are models. See docs/development/hacking.md.
package simulation

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
	"github.com/corebox-os/corebox/pkg/update/control"
)

const (
	leaseTTL = 3 * registry.DefaultHeartbeat
	voters   = 3 // the first nodes
)

// The groups. Each has one service, which has the group's name.
const (
	base  = "base"  // a config for all nodes, from Git; its service has a name in DNS
	users = "users" // another config from Git, without a service
	site  = "site"  // an application without data, which follows its tag
	shop  = "shop"  // an application on one node, with migrations
)

// A shape says what a fleet consists of.
type shape struct {
	size, learners int
	instances      map[string][]int // by group, the nodes that run its service
	manual         []int            // the nodes that start a release only when an operator reboots them
	canaries       int
	batch          string
	countsBytes    bool
	hasRacks       bool // the commits give labels to the nodes
}

// A content is what a revision or a release does to a node.
type content struct {
	id        string
	isBroken  bool          // it does not start
	failsLate bool          // it stops working during a soak
	hasExtra  bool          // the config has a unit that others lack
	isInvalid bool          // its config cannot be read
	locksOut  bool          // so it needs consent
	migration time.Duration // of shop's data
}

func (c content) isBad() bool { return c.isBroken || c.failsLate }

// A fleet is the truth about all nodes, of which the store has only their reports.
type fleet struct {
	shape
	t        *testing.T
	ctx      context.Context
	store    *kvtest.Store
	operator *kvtest.Conn
	tasks    sync.WaitGroup
	began    time.Time
	onlookers
	versions versions

	mu            sync.Mutex // guards the rest, and all nodes
	nodes         []*node
	byName        map[string]*node
	conns         []*kvtest.Conn
	contents      map[string]content // by their own ID, the ID of a definition, or a version
	head          string             // of the repository
	trees         map[string]tree    // by commit
	approved      map[string]bool    // by the ID of a content
	changedDuring string             // the commit at the last change by hand; the store's lock guards it
	dir           string             // for the checkouts
	tag           string             // the digest that site's tag stands for
	serial        int
	hasLostCanary bool                 // an operator has rebooted that of a release, which halts it
	isFounded     bool                 // each service has all its instances
	tried         map[string][]attempt // by the ID of a bad content
}

// onlookers have a lock of their own, because the store calls them under its own.
type onlookers struct {
	mu         sync.Mutex
	trace      []string
	violations []string
}

func (f *fleet) note(text string) {
	f.onlookers.mu.Lock()
	defer f.onlookers.mu.Unlock()
	f.trace = append(f.trace, fmt.Sprintf("%8v %s", time.Since(f.began).Round(10*time.Millisecond), text))
}

func (f *fleet) violate(text string) {
	f.note("VIOLATION: " + text)
	f.onlookers.mu.Lock()
	defer f.onlookers.mu.Unlock()
	f.violations = append(f.violations, text)
}

// simulate runs a story on a fleet that has its first revisions, and fails the test if an invariant was violated.
func simulate(t *testing.T, s shape, story func(*fleet)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		f := &fleet{
			shape: s, t: t, ctx: ctx, store: kvtest.New(), began: time.Now(),
			byName: map[string]*node{}, contents: map[string]content{}, tried: map[string][]attempt{}, tag: "first",
			trees: map[string]tree{}, approved: map[string]bool{}, dir: t.TempDir(),
		}
		defer func() {
			stop()
			f.tasks.Wait()
			for _, conn := range f.conns {
				conn.Close()
			}
			if len(f.violations) > 0 || t.Failed() {
				t.Errorf("%s\n\n%+v\n%s", strings.Join(f.violations, "\n"), s, strings.Join(f.trace, "\n"))
			}
		}()
		f.store.OnCommit, f.store.CountsBytes = f.checkWrite, s.countsBytes
		f.found()
		story(f)
	})
}

// found starts the nodes, and rolls out the first revision of each group.
func (f *fleet) found() {
	f.operator = f.dial("ann", layout.Operator)
	var members []*etcdserverpb.Member
	for i := range f.size {
		n := newNode(f, i)
		f.nodes, f.byName[n.Name] = append(f.nodes, n), n
		require.NoError(f.t, registry.Nodes.At(n.Name).Set(f.ctx, f.operator.Client, n.Node))
		if n.Replica {
			members = append(members, &etcdserverpb.Member{ID: uint64(i + 1), Name: n.Name, IsLearner: !n.votes})
		}
	}
	f.store.SetMembers(members...)
	f.edit(func() {
		for _, n := range f.nodes {
			n.status = control.Status{State: control.Unconfigured, Platform: platform, Strategy: n.strategy(), Running: control.Slot{Version: "1"}}
			n.start()
		}
	})
	synctest.Sleep(time.Second)
	f.commit(base, content{hasExtra: true})
	f.commit(users, content{})
	settings := gitsource.Settings{URL: "https://git.test/fleet", Interval: 15 * time.Second, Version: 1}
	require.NoError(f.t, following.Settings.Set(f.ctx, f.operator.Client, settings))
	for _, group := range []string{site, shop} {
		if len(f.instances[group]) > 0 {
			require.NoError(f.t, f.deploy(group, content{}, false))
		}
	}
	f.converge(true)
}

// dial is called with the lock, or before anything runs.
func (f *fleet) dial(name string, role layout.Role) *kvtest.Conn {
	conn := storetest.Connect(f.store, name, role)
	f.conns = append(f.conns, conn)
	return conn
}

func (f *fleet) edit(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// after makes a change later, unless ctx has ended by then.
func (f *fleet) after(ctx context.Context, d time.Duration, change func()) (isDone bool) {
	clock.Sleep(ctx, d)
	f.edit(func() {
		if isDone = ctx.Err() == nil; isDone {
			change()
		}
	})
	return isDone
}

// later is after in a task of its own.
func (f *fleet) later(ctx context.Context, d time.Duration, change func()) {
	f.tasks.Go(func() { f.after(ctx, d, change) })
}

// countVotes is called with the lock whenever a node comes or goes.
func (f *fleet) countVotes() {
	reachable := 0
	for _, n := range f.nodes[:min(voters, len(f.nodes))] {
		if n.isReachable() {
			reachable++
		}
	}
	f.store.SetQuorum(reachable > voters/2)
}

// name gives a content its ID. It is called with the lock.
func (f *fleet) name(kind string, c content) content {
	f.serial++
	c.id = fmt.Sprint(kind, f.serial)
	f.note(fmt.Sprintf("new: %+v", c))
	return c
}
