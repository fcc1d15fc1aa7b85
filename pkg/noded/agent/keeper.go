package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A keeper keeps the node's state, certificates and address in line with the cluster. It does the
// I/O for the decisions in standing.go and attempts.go.
type keeper struct {
	*agent
	env    *Env
	stored *cell[*stored]
	// applied is not applied again: a grant since then is newer.
	applied  *stored
	attempts attempts
	address  knownAddress
}

// The topics under which a store without the cluster's keys is reported.
const (
	keysTopic = "store keys"
	caTopic   = "CA key"
)

func damage(all map[string]finding.Finding) string {
	return cmp.Or(all[keysTopic].Error(), all[caTopic].Error())
}

// follow watches the keys that concern this node, so an idle cluster costs the store nothing.
func (k *keeper) follow(ctx context.Context, env *Env) error {
	for {
		if err := k.followOnce(ctx, env); err != nil {
			return err
		}
		if !clock.Sleep(ctx, 200*time.Millisecond) {
			return nil
		}
	}
}

func (k *keeper) followOnce(ctx context.Context, env *Env) error {
	keys := []string{layout.Nodes + env.Name, layout.Settings, layout.Trust, layout.FormatKey}
	values, revision, err := keyspace.FetchRaw(ctx, env.Store, keys, keyspace.Stale())
	if err != nil {
		return nil //nolint:nilerr // the session reports an unreachable store
	}
	seen, err := decodeStored(values, env.state.current())
	switch {
	case errors.As(err, new(*registry.DamageError)):
		if !upToDate(ctx, env, revision) {
			return nil // a new replica is empty at first
		}
		k.stored.set(nil)
		env.Report(keysTopic, err)
	case err != nil:
		return err
	default:
		k.stored.set(seen)
		env.Report(keysTopic, nil)
	}
	_ = mirror.Await(ctx, env.Store, revision, keys...) // the session reports an unreachable store
	return nil
}

func decodeStored(values map[string][]byte, own local.State) (*stored, error) {
	keys, err := registry.DecodeKeys(values)
	if err != nil {
		return nil, err
	}
	if trust.Foreign(keys.Trust, own.Trust) {
		return nil, &registry.DamageError{Key: layout.Trust, Problem: "is another cluster's"}
	}
	s := &stored{settings: keys.Settings, trust: keys.Trust}
	if record, ok := values[layout.Nodes+own.Node.Name]; ok {
		if err := json.Unmarshal(record, &s.node); err != nil {
			return nil, fmt.Errorf("cannot decode this node's record: %w", err)
		}
	}
	return s, nil
}

// upToDate reports whether a quorum confirms that the cluster's keys have not changed since a revision.
func upToDate(ctx context.Context, env *Env, revision int64) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	unchanged := []keyspace.Condition{registry.SettingsKey.NotAfter(revision), registry.TrustKey.NotAfter(revision), registry.FormatKey.NotAfter(revision)}
	return keyspace.Commit(ctx, env.Store, unchanged) == nil
}

// run returns when ctx ends, or when the components have to start anew.
func (k *keeper) run(ctx context.Context) {
	first, _ := k.env.state.get()
	k.attempts.next = time.Now().Add(2 * time.Second) // for the session to begin
	for {
		seen, changed := k.stored.get()
		_, called := k.env.callers.get()
		s, err := k.apply(ctx, seen)
		k.env.Report("membership", errors.Join(err, k.Conflict()))
		if startsAnew(first, s) {
			return
		}
		k.env.node.set(s.Node)
		if err == nil {
			k.applied = seen
			k.env.state.set(s)
		}
		if k.tend(ctx, s, seen) {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-called:
			k.attempts.next = time.Time{}
		case <-cadence.Next(min(3*time.Second, s.CertLifetime/10)):
		}
	}
}

// apply takes over from the store what needs no grant, and makes the node match its state.
func (k *keeper) apply(ctx context.Context, seen *stored) (local.State, error) {
	s, err := k.Root.State()
	if err != nil {
		return k.env.state.current(), err
	}
	var edit func(*local.State)
	fresh := seen != nil && seen != k.applied
	if fresh && !reflect.DeepEqual(adopt(s, *seen, time.Now()), s) {
		edit = func(s *local.State) { *s = adopt(*s, *seen, time.Now()) }
	}
	after, err := k.Update(ctx, edit)
	if after.Node.ID == "" {
		return s, err
	}
	return after, err
}

// observe gathers what the decisions in standing.go need.
func (k *keeper) observe(s local.State, seen *stored) standing {
	second, _ := k.env.second.get()
	link, _ := k.env.linked.get()
	return standing{
		state: s, seen: seen, now: time.Now(),
		connected: k.env.Connected(), detoured: k.env.detour(link) != nil,
		expiring: k.Due(s), address: k.address.current(s, time.Now(), join.CurrentAddress), second: second,
	}
}

// tend asks for a grant if the node needs one, and reports whether the state may have changed.
func (k *keeper) tend(ctx context.Context, s local.State, seen *stored) bool {
	current := k.observe(s, seen)
	why := current.need()
	if why == needsNothing {
		k.attempts = attempts{}
		k.env.Report("renewal", nil)
		return false
	}
	if current.now.Before(k.attempts.next) {
		return false
	}
	peers := current.peers(k.env.callers.current(), k.attempts.none(), shuffle)
	k.Log.WithField("reason", why).Debug("asking for a grant")
	err := k.Renew(ctx, s, peers)
	refusal, _ := errors.AsType[*authority.Refusal](err)
	k.attempts = k.attempts.after(refusal, time.Now())
	if ctx.Err() != nil {
		return false
	}
	k.reportRenewal(err, len(peers) > 0)
	if expels(refusal, time.Since(k.attempts.inUseSince), s.LeaseTTL()) {
		_, err = k.Update(ctx, func(s *local.State) { s.Expelled = refusal.Reason })
	}
	return err == nil
}

func shuffle(list []string) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

func (k *keeper) reportRenewal(err error, asked bool) {
	if k.env.Connected() || err == nil {
		k.env.Report("renewal", err)
	}
	k.env.absent.update(func(why absence) absence {
		why.peers = ""
		if err != nil && asked {
			why.peers = err.Error()
		}
		return why
	})
}
