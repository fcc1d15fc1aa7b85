package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/noded/notify"
)

const (
	maxUpkeepInterval = 5 * time.Minute
	// maxReapGrace is how long the watchers have to return after the store was away.
	maxReapGrace = 15 * time.Minute
	// notifiedFile has what this replica has told the webhook about its quorum.
	notifiedFile = local.Dir + "/notified.json"
)

// runUpkeep looks after the CA's key, the watchers that are down, notifications and the events, on a replica.
func runUpkeep(ctx context.Context, env *Env) error {
	store, err := env.Root.Access(local.OperatorFile).Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // nothing uses it any more
	var tasks sync.WaitGroup
	tasks.Go(func() { guardCA(ctx, env, store) })
	tasks.Go(func() { retireExposedCA(ctx, env, authority.New(store)) })
	tasks.Go(func() { recall(ctx, env, store) })
	tasks.Go(func() { reap(ctx, env, authority.New(store)) })
	tasks.Go(func() { notify.Run(ctx, store, env.Name, string(env.Root), env.Root.Path(notifiedFile), env.warn) })
	tasks.Go(func() { keepEvents(ctx, env, store) })
	tasks.Wait()
	return nil
}

// guardCA reports a store that has lost the CA's key, which only operators can see.
func guardCA(ctx context.Context, env *Env, store *clientv3.Client) {
	for clock.Sleep(ctx, time.Second) {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		stored, err := registry.CAKey.Fetch(call, store)
		if err == nil {
			_, err = registry.DecodeCA([]byte(stored.Value))
		}
		cancel()
		if err == nil || errors.As(err, new(*registry.DamageError)) {
			env.Report(caTopic, err)
			_ = mirror.Await(ctx, store, stored.ReadAt, layout.CAKeys) // the session reports an unreachable store
		}
	}
}

// retireExposedCA finishes what the removal or the demotion of a replica has had to leave.
func retireExposedCA(ctx context.Context, env *Env, a authority.Authority) {
	for clock.Sleep(ctx, maxUpkeepInterval) {
		call, cancel := context.WithTimeout(ctx, time.Minute)
		found, serial, _ := a.RetireExposed(call) // an exposure that stays is among the cluster's problems
		cancel()
		if serial != 0 {
			env.Log.WithField("nodes", found.Nodes).Info("retired a CA whose key former replicas have")
		}
	}
}

// recall calls the watchers that are down: often at first, since this replica may be new.
func recall(ctx context.Context, env *Env, store *clientv3.Client) {
	for interval := time.Second; clock.Sleep(ctx, interval); interval = min(interval*3/2, maxUpkeepInterval) {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		entries, _, _ := registry.List(call, store) // without a quorum there is nothing to call them to
		cancel()
		callWatchers(ctx, env.Address, entries)
	}
}

// reap removes watchers that have been down for long, while the cluster's settings ask for that.
func reap(ctx context.Context, env *Env, a authority.Authority) {
	var since time.Time // when the store became available
	a.SeenUp = map[string]time.Time{}
	for {
		state, changed := env.state.get()
		var round <-chan time.Time
		if state.ReapAfter > 0 {
			round = time.After(min(state.ReapAfter/10, maxUpkeepInterval))
		}
		session, sessionChanged := env.session.get()
		if session == nil || since.IsZero() {
			since = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-sessionChanged:
			since = time.Time{}
			continue
		case <-round:
		}
		if session == nil || time.Since(since) < min(state.ReapAfter, maxReapGrace) {
			continue
		}
		call, cancel := context.WithTimeout(ctx, time.Minute)
		removed, err := a.Reap(call)
		cancel()
		for _, name := range removed {
			env.Log.WithField("node", name).WithField("after", state.ReapAfter).Info("reaped a watcher that was down")
		}
		if err != nil && ctx.Err() == nil {
			env.Log.WithError(err).Warn("cannot reap watchers")
		}
	}
}
