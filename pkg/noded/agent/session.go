package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// leaseTTL is for the lease of the rollouts' coordinator. The TTL of a node's lease follows from registry.Settings.
	leaseTTL    = 7 * time.Second
	callTimeout = 5 * time.Second
	maxProblem  = 300 // bytes
)

var errNoQuorum = errors.New("this node reaches no quorum of the store")

// stayLive keeps the node's status in the store whenever the link has a lease.
func (a *agent) stayLive(ctx context.Context, env *Env) {
	for ctx.Err() == nil {
		link, changed := env.linked.get()
		err := link.Err
		var retry <-chan time.Time
		if link.Lease != 0 {
			err = a.session(ctx, env, link.Lease)
			if err == nil {
				continue
			}
			retry = time.After(500 * time.Millisecond)
		}
		if local.NoQuorum(err) {
			err = errNoQuorum
		}
		if err != nil && ctx.Err() == nil {
			env.absent.update(func(why absence) absence { return absence{store: err.Error(), peers: why.peers} })
		}
		env.session.set(nil)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

// session returns nil when the link no longer has the lease, or ctx has ended.
func (a *agent) session(ctx context.Context, env *Env, lease clientv3.LeaseID) error {
	key, bootID := liveKey(env), a.BootID()
	written := status(env, bootID)
	if err := claim(ctx, env, lease, bootID, written); err != nil {
		return err
	}
	alive, end := context.WithCancel(ctx)
	defer end()
	env.session.set(&Session{Lease: lease, Done: alive.Done()})
	env.absent.set(absence{})
	for {
		link, linkChanged := env.linked.get()
		if link.Lease != lease {
			return nil
		}
		_, problems := env.findings.get()
		_, update := env.update.get()
		_, state := env.state.get()
		_, observations := env.observations.get()
		_, secrets := env.secrets.get()
		var retry <-chan time.Time
		if value := status(env, bootID); value != written {
			call, cancel := context.WithTimeout(alive, callTimeout)
			err := keyspace.Commit(call, env.Store, []keyspace.Condition{key.Under(lease)}, key.PutUnder(lease, value))
			cancel()
			written = value
			if errors.Is(err, keyspace.ErrConflict) {
				return errors.New("this node's status was deleted from the store")
			}
			if err != nil {
				written, retry = "", time.After(time.Second)
			}
		}
		select {
		case <-ctx.Done():
			env.announceReboot(ctx, bootID)
			signOff(ctx, env, lease)
			return nil
		case <-linkChanged:
		case <-problems:
		case <-update:
		case <-state:
		case <-observations:
		case <-secrets:
		case <-retry:
		}
	}
}

// liveKey has the node's status as text, which a session compares with what it has written.
func liveKey(env *Env) keyspace.Key[string] { return keyspace.Key[string](registry.Live.At(env.Name)) }

// claim writes the node's status under its lease, unless another boot holds the key.
func claim(ctx context.Context, env *Env, lease clientv3.LeaseID, bootID, value string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	key := liveKey(env)
	held, err := key.Fetch(ctx, env.Store)
	if err != nil {
		return err
	}
	other, isValid := registry.Live.At(env.Name).Decode([]byte(held.Value))
	hasOtherLease := held.Lease != 0 && held.Lease != lease
	if isValid && other.BootID != bootID && hasOtherLease {
		held.Revision, err = outlast(ctx, env, lease, held)
		if err != nil {
			return err
		}
	}
	err = keyspace.Commit(ctx, env.Store, []keyspace.Condition{key.Unchanged(held.Revision)}, key.PutUnder(lease, value))
	if errors.Is(err, keyspace.ErrConflict) {
		err = errors.New("this node's status changed while it registered")
	}
	return err
}

// outlast carries the status of another boot over the end of its lease, so that a node which has rebooted quickly never shows
// as down. It returns the key's revision AFTER that lease has expired. If the lease is renewed instead, it gets the key back.
func outlast(ctx context.Context, env *Env, lease clientv3.LeaseID, held keyspace.Entry[string]) (revision int64, err error) {
	key, theirs := liveKey(env), held.Lease
	refusal := fmt.Errorf("%s is live under another boot ID: that was its last boot, or else this node is a clone", env.Name)
	left, err := env.Store.TimeToLive(ctx, theirs)
	if err != nil {
		return 0, err
	}
	ending := min(2, left.GrantedTTL/3) // seconds; a running node keeps two thirds
	if left.TTL >= ending {
		return 0, refusal
	}
	attach := func(ctx context.Context, to clientv3.LeaseID, at int64) (int64, error) {
		revision, err := keyspace.CommitAt(ctx, env.Store, []keyspace.Condition{key.Unchanged(at)}, key.PutUnder(to, held.Value))
		if errors.Is(err, keyspace.ErrConflict) {
			return 0, refusal
		}
		return revision, err
	}
	taken, err := attach(ctx, lease, held.Revision)
	if err != nil {
		return 0, err
	}
	for err == nil && left.TTL < ending {
		if left.GrantedTTL == 0 { // the store no longer has it
			return taken, nil
		}
		clock.Sleep(ctx, 100*time.Millisecond)
		left, err = env.Store.TimeToLive(ctx, theirs)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err = attach(ctx, theirs, taken)
	return 0, cmp.Or(err, refusal)
}

// signOff shows the node as down at once. Its services stay for a whole TTL, in which a noded
// that was only restarted takes them over.
func signOff(ctx context.Context, env *Env, lease clientv3.LeaseID) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	key := liveKey(env)
	_ = keyspace.Commit(ctx, env.Store, []keyspace.Condition{key.Under(lease)}, key.Delete()) // it expires otherwise
	_, _ = env.Store.KeepAliveOnce(ctx, lease)                                                // or they go a little sooner
}

func status(env *Env, bootID string) string {
	observations, _ := env.observations.get() // BEFORE the findings, for which SoakChecks vouches
	findings, _ := env.findings.get()
	s := registry.Status{BootID: bootID, Version: osVersion(env.Root), Trust: env.trust().Serial, Compose: project.OwnAbility}
	s.Architecture = runtime.GOARCH
	updater, _ := env.update.get()
	s.Update, s.Pin, s.UpdateWait = updater.state, updater.pin, updater.wait
	s.Observations = observations
	s.Secrets, _ = env.secrets.get()
	s.Warnings = map[string]string{}
	for _, topic := range slices.Sorted(maps.Keys(findings)) {
		f := findings[topic]
		switch f.Severity {
		case finding.Problem:
			s.Problems = append(s.Problems, shorten(topic+": "+f.Error()))
		case finding.Warning:
			s.Warnings[topic] = shorten(f.Error())
		}
		f.Cause = shorten(f.Cause)
		s.Findings = append(s.Findings, f)
	}
	value, _ := json.Marshal(s) // strings and numbers always encode
	return string(value)
}
