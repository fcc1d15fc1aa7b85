//go:build !client

package simulation

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/asker"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/autoupdate"
	"github.com/corebox-os/corebox/pkg/fleet/coordinator"
	"github.com/corebox-os/corebox/pkg/fleet/gitsync"
	"github.com/corebox-os/corebox/pkg/fleet/upgrader"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file has a node's power, its connections and its reports. Methods without a context are called with the fleet's lock.

const (
	bootTime  = 25 * time.Second
	startTime = 4 * time.Second // of a service
	drainTime = 2 * time.Second
)

// A node has what outlasts a reboot.
type node struct {
	registry.Node
	f               *fleet
	votes, isManual bool
	boots           int
	*boot           // nil while it is off

	held   map[string]installed // by group, what it has confirmed
	status control.Status       // of its updater
	update

	isCut     bool
	delay     time.Duration // of its requests, and of its services' starts
	lastFault time.Time     // when it was last hit by one, or came out of it
	isLost    bool          // it is off or starting because of a fault
	hookUntil time.Time     // before which a hook puts off its reboot
	isWanted  bool          // an operator waits to reboot it
}

// A boot has what ends with the power.
type boot struct {
	ctx     context.Context
	end     context.CancelFunc
	conns   map[string]*kvtest.Conn // by purpose
	changed chan struct{}
	asker   *asker.Asker

	request        permit.Request
	problems       map[string]finding.Finding
	drains         []string
	services       map[string]*service // by group
	trials         map[string]*trial   // by project, or "" for a config
	migratingUntil time.Time
}

func newNode(f *fleet, i int) *node {
	name := fmt.Sprint("n", i+1)
	n := &node{f: f, votes: i < voters, isManual: slices.Contains(f.manual, i), held: map[string]installed{}}
	n.Node = registry.Node{Name: name, MachineID: "machine-" + name, Replica: i < voters+f.learners, Labels: registry.Labels{}}
	for group, instances := range f.instances {
		if slices.Contains(instances, i) {
			n.Labels[group] = "yes"
		}
	}
	return n
}

func (n *node) note(text string) { n.f.note(n.Name + " " + text) }

func (n *node) isReachable() bool { return n.boot != nil && !n.isCut }

func (n *node) isShuttingDown() bool { return slices.Contains(n.drains, string(drainer.Shutdown)) }

func (n *node) isMigrating() bool { return n.boot != nil && time.Now().Before(n.migratingUntil) }

// touch has the node report again.
func (n *node) touch() {
	if n.boot != nil {
		tasks.Wake(n.changed)
	}
}

// step changes the node after some time, unless ctx has ended.
func (n *node) step(ctx context.Context, d time.Duration, change func()) (isDone bool) {
	return n.f.after(ctx, d, func() {
		change()
		n.touch()
	})
}

func (n *node) drain(by drainer.Holder, isOn bool) {
	n.drains = slices.DeleteFunc(slices.Clone(n.drains), func(other string) bool { return other == string(by) })
	if isOn {
		n.drains = slices.Sorted(slices.Values(append(n.drains, string(by))))
	}
}

func (n *node) dial(purpose string, role layout.Role) *clientv3.Client {
	conn := n.f.dial(n.Name+purpose, role)
	n.conns[purpose] = conn
	return conn.Client
}

// connect applies the node's faults to its connections.
func (n *node) connect() {
	n.f.countVotes()
	if n.boot == nil {
		return
	}
	for _, conn := range n.conns {
		conn.Heal()
		if n.isCut {
			conn.Cut()
		}
		conn.Delay(n.delay)
	}
}

func (n *node) start() {
	b := &boot{
		conns: map[string]*kvtest.Conn{}, changed: make(chan struct{}, 1),
		problems: map[string]finding.Finding{}, services: map[string]*service{}, trials: map[string]*trial{},
	}
	b.ctx, b.end = context.WithCancel(n.f.ctx)
	n.boot, n.boots = b, n.boots+1
	store := n.dial("", layout.Node)
	b.asker = &asker.Asker{
		Store: store, Node: n.Name,
		Publish: func(r permit.Request) { n.step(b.ctx, 0, func() { b.request = r }) },
		Report: func(topic string, problem error) {
			n.step(b.ctx, 0, func() {
				delete(b.problems, topic)
				if problem != nil {
					b.problems[topic] = finding.New(topic, problem.Error())
				}
			})
		},
		Migration: func(context.Context) (what string) {
			n.f.edit(func() {
				if n.isMigrating() {
					what = "the migration of " + shop
				}
			})
			return what
		},
	}
	n.startUpdater()
	n.note("is up with " + n.status.Running.Version)
	for group, what := range n.held {
		if group == users {
			continue
		}
		n.run(group, what.content)
	}
	n.f.later(b.ctx, startTime+n.delay+time.Second, func() { n.isLost = false })
	n.f.tasks.Go(func() {
		clock.Retry(b.ctx, func() error { return n.holdSession(b, store) }, func(error) {})
	})
	n.f.tasks.Go(func() { follower.Follow(b.ctx, store, n.Name, n.obey, storetest.Quiet()) })
	if n.Replica {
		n.campaign()
	}
	n.connect()
}

// The names of the controllers' connections end with these.
const (
	asCoordinator = " as coordinator"
	asDriver      = " as driver"
	asGitsync     = " as gitsync"
)

func (n *node) campaign() {
	f, log, ctx := n.f, storetest.Quiet(), n.ctx
	elections := map[string]runner.Election{
		asCoordinator: coordinator.Election(log, autoupdate.Controller(autoupdate.Replica{Log: log, LookUp: f.lookUp, Nodes: planners{f: f}})),
		asDriver:      upgrader.Election(n.Name, updaters{n}, openBundle, log),
		asGitsync:     gitsync.Election(gitsync.Replica{Log: log, Head: f.readHead, Fetch: f.fetch, Nodes: planners{f: f}, Dir: filepath.Join(f.dir, n.Name), Drift: noDrift}),
	}
	for purpose, election := range elections {
		r := runner.Runner{Store: n.dial(purpose, layout.Operator), Node: n.Name, TTL: leaseTTL, Log: log}
		f.tasks.Go(func() { r.Run(ctx, election) })
	}
}

// stop cuts the power. The node starts again after some time.
func (n *node) stop(downtime time.Duration) {
	for _, conn := range n.conns {
		conn.Cut()
	}
	n.end()
	n.boot = nil
	n.f.countVotes()
	n.f.later(n.f.ctx, downtime, n.start)
}

// shutDown is a reboot by the cluster's own doing. As in noded, the last status has the drain, and then the lease ends.
func (n *node) shutDown(why string, isRepair bool) {
	n.note("reboots for " + why)
	n.checkReboot(isRepair)
	n.drain(drainer.Shutdown, true)
	n.touch()
	n.f.later(n.ctx, 100*time.Millisecond, func() {
		if live := n.f.store.Get(layout.Live + n.Name); live != nil && !n.isCut {
			n.f.store.Expire(clientv3.LeaseID(live.Lease))
		}
		n.stop(bootTime)
	})
}

// A report is what a node has in the store under its lease.
type report struct {
	status registry.Status
	hasDNS bool
}

func (n *node) report() report {
	// The model's findings are never older than the end of a soak.
	checks := map[string]bool{base: true, site: true, shop: true, layout.UpgradeCourses + upgrades.Release: true}
	s := registry.Status{BootID: fmt.Sprint(n.Name, "-", n.boots), Version: n.status.Running.Version, Compose: project.OwnAbility, Update: string(n.status.State)}
	s.Permit, s.Drain.By, s.SoakChecks = n.request, n.drains, checks
	if n.isMigrating() && n.trials[shop] == nil {
		s.Migration = shop + "/" + shop
	}
	if u := n.status.Update; u != nil {
		s.Update += ":" + u.Version
	}
	s.Findings = slices.AppendSeq(n.findings(), maps.Values(n.problems))
	slices.SortFunc(s.Findings, func(a, b finding.Finding) int { return strings.Compare(a.Topic(), b.Topic()) })
	for _, f := range s.Findings {
		if f.Severity == finding.Problem {
			s.Problems = append(s.Problems, f.Topic())
		}
	}
	return report{s, n.serves(base)}
}

// holdSession reports each change, until the lease is lost.
func (n *node) holdSession(b *boot, store *clientv3.Client) error {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	lease, err := store.Grant(ctx, int64(leaseTTL.Seconds()))
	if err != nil {
		return err
	}
	renewals, err := store.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	n.f.tasks.Go(func() {
		for range renewals {
		}
		cancel()
	})
	instance := keyspace.Key[string](layout.Services + base + "/" + n.Name + "/80")
	for stored := (report{}); ; {
		var r report
		if !n.f.after(ctx, 0, func() { r = n.report() }) {
			return ctx.Err()
		}
		if !reflect.DeepEqual(r, stored) {
			writes := []keyspace.Write{registry.Live.At(n.Name).PutUnder(lease.ID, r.status), instance.Delete()}
			if r.hasDNS {
				writes[1] = instance.PutUnder(lease.ID, "{}")
			}
			if err := keyspace.Commit(ctx, store, nil, writes...); err != nil {
				return err
			}
			stored = r
		}
		select {
		case <-b.changed:
		case <-ctx.Done():
		}
	}
}
