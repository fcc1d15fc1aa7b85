//go:build !client

// Package discovery is the part of noded that registers this node's healthy services, answers
// DNS for the cluster's, and renders templates. nodectl and the dashboard read the services
// through it.
//
// This package is meant for other programs too: see docs/development/go-library.md.
package discovery

import (
	"context"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/boxwatch"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/fence"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/nameserver"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/registrar"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/standby"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// A Config describes the node.
type Config struct {
	Root    local.Root
	Node    string
	Address netip.Addr
	Store   *clientv3.Client
	Log     *logrus.Entry
	// SecondAddress returns the node's address of the other family, or the zero value. It may be nil.
	SecondAddress func() netip.Addr
	// Session waits until the node has a lease, which the services then share. done is closed when
	// that may have changed. When Session is nil, they get a lease of their own.
	Session func(context.Context) (lease clientv3.LeaseID, done <-chan struct{}, err error)
	// DialReplicas connects to all replicas, for when the one behind Store is stopping too.
	DialReplicas func() (*clientv3.Client, error)
	// Report takes what makes the node unhealthy, and nil when that is over.
	Report func(topic string, problem error)
	// ApplySettings, if not nil, reads noded's settings again, and returns why it is not in effect.
	ApplySettings func(context.Context) error
	// Joined is from the node's record. An order to drain it has to name that time.
	Joined time.Time
	// Drained, if not nil, takes each change of the node's drain.
	Drained func(registry.Drain)
	// Offer, if not nil, takes a function that lists the node's own healthy services without the store, and nil at the end.
	Offer func(list func() []service.Instance)
	// Permits, if not nil, serves the routes below drainer.PermitPaths.
	Permits http.Handler
	// HasData and Belongs respond to the methods of noded.Client that have these names.
	HasData, Belongs func(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error)
}

// A daemon is one run of service discovery.
type daemon struct {
	Config
	engine    *boxwatch.Watcher
	publisher *registrar.Publisher
	registrar *registrar.Registrar
	server    *nameserver.Server
	board     *board
	locks     *standby.Locks

	files      serviceFiles
	renderings renderings
	drains     drains
	barred     barred
	members    chan []netip.Addr // the latest addresses of all nodes
}

// Run works until ctx ends. It needs neither quorum nor a reachable store to start.
func Run(ctx context.Context, c Config) error {
	for _, dir := range []string{runServicesDir, pendingDir} {
		if err := os.MkdirAll(c.Root.Path(dir), 0o755); err != nil {
			return err
		}
	}
	engine, err := boxwatch.New(c.Root)
	if err != nil {
		return err
	}
	d := &daemon{Config: c, engine: engine, publisher: registrar.NewPublisher(c.Store), server: &nameserver.Server{}, board: newBoard(c.Log)}
	d.registrar = &registrar.Registrar{Node: c.Node, Address: c.Address, Engine: engine, Publisher: d.publisher, Log: c.Log, Changed: d.board.touch}
	d.registrar.Second = c.SecondAddress
	d.registrar.Redact = d.redact
	d.drains.changed = make(chan struct{}, 1)
	d.members = make(chan []netip.Addr, 1)
	d.renderings.changed = d.board.touch
	d.locks = d.newLocks()
	d.applyHolds() // BEFORE any service can be published
	var tasks sync.WaitGroup
	for _, task := range []func(context.Context){d.followOrder, d.followBars, d.reportDrains, d.serveSocket, d.admitNodes, d.offerServices} {
		tasks.Go(func() { task(ctx) })
	}
	for _, task := range []func(context.Context){d.serveDNS, d.followServices, d.followNodes, d.watchFiles, d.watchContainers, d.publish, d.renderTemplates, d.writeStatus} {
		tasks.Go(func() { task(ctx) })
	}
	tasks.Wait()
	d.registrar.Wait()
	d.locks.Wait()
	d.withdrawAtShutdown()
	return nil
}

func (d *daemon) publish(ctx context.Context) {
	session := d.Session
	if session == nil {
		own := &ownLease{store: d.Store}
		defer own.stop()
		session = own.session
	}
	d.publisher.Run(ctx, d.afterBars(ctx, session), func(err error) { d.board.set("store", problems{"store": err}) })
}

// withdrawAtShutdown spares clients the seconds until the lease expires.
func (d *daemon) withdrawAtShutdown() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if systemState(ctx, d.Root) != "stopping" {
		return
	}
	// corebox-sign-off.service keeps this node's kvd running meanwhile.
	store, err := d.DialReplicas()
	if err == nil {
		err = d.publisher.Withdraw(ctx, store)
		_ = store.Close() // the lease is revoked, or will expire
	}
	if err != nil {
		d.Log.WithError(err).Warn("cannot deregister this node's services; their lease will expire")
	}
}

// start runs task in the background. stop ends it and waits.
func start(ctx context.Context, task func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { task(ctx) })
	return func() { cancel(); running.Wait() }
}

// GuardLock is the process of corebox-lock@NAME.service. It runs the units of a lock until ctx
// ends or the lock could pass on.
func GuardLock(ctx context.Context, root local.Root, name string, log *logrus.Entry) error {
	if err := lockfile.CheckName(name); err != nil {
		return err
	}
	return fence.Guard(ctx, fence.Files{Root: string(root), Name: name, System: fence.ThisSystem(string(root))}, log)
}

// writeStatus keeps the status file and the failures in the node's status, for as long as it runs.
func (d *daemon) writeStatus(ctx context.Context) {
	path := d.Root.Path(statusFile)
	defer func() { _ = os.Remove(path) }()
	var reported problems
	defer func() { d.replaceReports(reported, nil) }()
	for {
		onTrial := projectdir.GroupsOnTrial(string(d.Root))
		d.noteWorkingPorts(onTrial)
		failures := d.failures()
		d.replaceReports(reported, failures)
		reported = failures
		status := Status{Services: d.registrar.States(), Problems: d.board.list(), Templates: d.renderings.states()}
		if err := jsonfile.Write(path, status, 0o644); err != nil {
			d.Log.WithError(err).Warn("cannot write the status of service discovery")
		}
		d.awaitChange(ctx, onTrial)
		if !clock.Sleep(ctx, 100*time.Millisecond) { // changes come in bursts
			return
		}
	}
}

// awaitChange also returns when some groups are no longer on trial, because their closed ports become problems only then.
func (d *daemon) awaitChange(ctx context.Context, onTrial []string) {
	for {
		var recheck <-chan time.Time
		if len(onTrial) > 0 {
			recheck = time.After(500 * time.Millisecond)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.board.changed:
			return
		case <-recheck:
		}
		if !slices.Equal(onTrial, projectdir.GroupsOnTrial(string(d.Root))) {
			return
		}
	}
}
