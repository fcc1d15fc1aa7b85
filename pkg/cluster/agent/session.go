package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

const (
	// leaseTTL is how long a node counts as alive after its last keepalive.
	leaseTTL    = 7 * time.Second
	callTimeout = 5 * time.Second
	maxProblem  = 300 // bytes
)

var errNoQuorum = errors.New("this node reaches no quorum of the store")

// stayLive keeps the node's status in the store, under one lease after another.
func (a *agent) stayLive(ctx context.Context, env *Env) {
	for {
		err := a.session(ctx, env)
		if local.NoQuorum(err) {
			err = errNoQuorum
		}
		if ctx.Err() != nil {
			return
		}
		env.absent.update(func(why absence) absence {
			if why.store = err.Error(); errors.Is(err, errNoQuorum) {
				why.lost++
			}
			return why
		})
		if !sleep(ctx, 500*time.Millisecond) {
			return
		}
	}
}

func (a *agent) session(ctx context.Context, env *Env) error {
	key, bootID := layout.Live+env.Name, a.BootID()
	lease, err := claim(ctx, env, key, bootID)
	if err != nil {
		return err
	}
	alive, end := context.WithCancel(ctx)
	defer func() {
		env.session.set(nil)
		end()
		if ctx.Err() != nil { // others need not wait for the TTL
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_, _ = env.Store.Revoke(last, lease) // it expires otherwise
		}
	}()
	renewals, err := env.Store.KeepAlive(alive, lease)
	if err != nil {
		return err
	}
	go func() {
		defer end()
		for range renewals { // until the lease is lost
			continue
		}
	}()
	env.absent.update(func(why absence) absence { return absence{lost: why.lost} })
	env.session.set(&Session{Lease: lease, Done: alive.Done()})
	for written := ""; ; {
		_, problems := env.problems.get()
		_, update := env.update.get()
		_, state := env.state.get()
		_, observations := env.observations.get()
		_, secrets := env.secrets.get()
		var retry <-chan time.Time
		if value := status(env, bootID); value != written {
			call, cancel := context.WithTimeout(alive, callTimeout)
			reply, err := env.Store.Txn(call).If(clientv3.Compare(clientv3.LeaseValue(key), "=", lease)).Then(clientv3.OpPut(key, value, clientv3.WithLease(lease))).Commit()
			cancel()
			if written = value; err != nil {
				written, retry = "", time.After(time.Second)
			} else if !reply.Succeeded {
				return errors.New("this node's status was deleted from the store")
			}
		}
		select {
		case <-alive.Done():
			return errNoQuorum
		case <-problems:
		case <-update:
		case <-state:
		case <-observations:
		case <-secrets:
		case <-retry:
		}
	}
}

// claim writes the node's status under a new lease, unless another boot holds the key.
func claim(ctx context.Context, env *Env, key, bootID string) (clientv3.LeaseID, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	held, err := env.Store.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	var revision int64
	for _, kv := range held.Kvs {
		var other registry.Status
		if revision = kv.ModRevision; json.Unmarshal(kv.Value, &other) == nil && other.BootID != bootID && kv.Lease != 0 {
			return 0, fmt.Errorf("%s is live under another boot ID: that was its last boot, or else this node is a clone", env.Name)
		}
	}
	lease, err := env.Store.Grant(ctx, int64(leaseTTL/time.Second))
	if err != nil {
		return 0, err
	}
	reply, err := env.Store.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key, status(env, bootID), clientv3.WithLease(lease.ID))).Commit()
	if err == nil && !reply.Succeeded {
		err = errors.New("this node's status changed while it registered")
	}
	return lease.ID, err
}

func status(env *Env, bootID string) string {
	problems, _ := env.problems.get()
	state, _ := env.state.get()
	s := registry.Status{BootID: bootID, Version: osVersion(env.Root), Trust: state.Trust.Serial}
	s.Update, _ = env.update.get()
	s.Observations, _ = env.observations.get()
	s.Secrets, _ = env.secrets.get()
	for _, topic := range slices.Sorted(maps.Keys(problems)) {
		text := topic + ": " + problems[topic]
		s.Problems = append(s.Problems, strings.ToValidUTF8(text[:min(len(text), maxProblem)], ""))
	}
	value, _ := json.Marshal(s) // strings and numbers always encode
	return string(value)
}
