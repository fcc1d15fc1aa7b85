// Package delivery is the part of noded that keeps the node's secrets in local.SecretsDir, and
// restarts their users. It watches the public index, and asks a replica only when a secret for
// this node has changed.
package delivery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	readTime     = 3 * time.Second
	firstRetry   = 500 * time.Millisecond
	longestRetry = 30 * time.Second
)

// A Follower delivers the secrets of one node.
type Follower struct {
	Root  local.Root
	Node  string
	Store *clientv3.Client // with the role node
	// Fetch is secret.Client's.
	Fetch     func(ctx context.Context, wanted map[string]string) ([]secret.Secret, error)
	Restarter Restarter
	// Lease returns the node's. If it is nil, a changed secret does not wait for the node's turn.
	Lease func(context.Context) (clientv3.LeaseID, error)
	// Report takes the value for registry.Status.Secrets, and what makes the node unhealthy or nil.
	Report func(versions map[string]bool, problem error)
	Log    *logrus.Entry

	turns
}

// Run works until ctx ends. The files stay when it returns.
func (f *Follower) Run(ctx context.Context) {
	var logged string
	f.taken = map[string]bool{}
	for delay := firstRetry; ; {
		v, p, err := f.plan(ctx)
		if err != nil { // the session reports an unreachable store
			f.Log.WithError(err).Debug("cannot read the index of the secrets")
			if !clock.Sleep(ctx, 2*firstRetry) {
				return
			}
			continue
		}
		versions, problem := f.apply(ctx, p)
		if ctx.Err() != nil {
			return
		}
		f.Report(versions, problem)
		if problem != nil && problem.Error() != logged {
			f.Log.WithError(problem).Warn("cannot deliver a secret")
		}
		logged = fmt.Sprint(problem)

		if problem == nil && !p.deferred && len(f.waiting) == 0 {
			delay = firstRetry
			f.await(ctx, v)
			continue
		}
		limited, cancel := context.WithTimeout(ctx, delay/2+rand.N(delay/2))
		f.await(limited, v)
		cancel()
		delay = min(2*delay, longestRetry)
	}
}

// await returns when the view may have changed, or ctx ends.
func (f *Follower) await(ctx context.Context, v view) {
	ranges := []keyspace.Range{keyspace.Prefix(layout.SecretIndex), {Key: layout.Nodes + f.Node}}
	for name := range f.waiting {
		ranges = append(ranges, turnKeys.At(name).Range())
	}
	err := mirror.Watch(ctx, f.Store, ranges, v.revision, func([]*mvccpb.Event) bool { return false })
	if err != nil {
		clock.Sleep(ctx, 2*firstRetry)
	}
}

// plan involves the leader only if there is something to do.
func (f *Follower) plan(ctx context.Context) (view, plan, error) {
	records, err := files{f.Root}.records()
	if err != nil {
		return view{}, plan{}, err
	}
	held := map[string]string{}
	for name, r := range records {
		held[name] = r.Version
	}
	v, err := f.read(ctx, keyspace.Stale())
	if err != nil {
		return view{}, plan{}, err
	}
	if p := decide(v, held); p.empty() {
		return v, p, nil
	}
	confirmed, err := f.read(ctx)
	if err == nil {
		v = confirmed
		v.current = true
	}
	return v, decide(v, held), nil
}

func (f *Follower) read(ctx context.Context, options ...clientv3.OpOption) (view, error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	v := view{index: map[string]secret.Index{}}
	var index []keyspace.Entry[secret.Index]
	revision, err := keyspace.FetchAll(ctx, f.Store, []keyspace.Query{registry.Nodes.At(f.Node).To(&v.node), secret.IndexKeys.ToEntries(&index)}, options...)
	if err != nil {
		return view{}, err
	}
	v.revision = revision
	for _, e := range index {
		if e.Value.Version == "" || secret.CheckName(e.Name) != nil {
			f.Log.WithField("key", layout.SecretIndex+e.Name).Warn("skipped an invalid entry in the index of the secrets")
			continue
		}
		v.index[e.Name] = e.Value
	}
	return v, nil
}

// apply carries out a plan. A secret that fails does not hold up the others.
func (f *Follower) apply(ctx context.Context, p plan) (versions map[string]bool, problem error) {
	dir := files{f.Root}
	versions = map[string]bool{}
	var problems []string
	for _, name := range p.remove {
		if err := dir.remove(name); err != nil {
			problems = append(problems, fmt.Sprintf("cannot remove %s: %v", name, err))
			continue
		}
		f.Log.WithField("name", name).Info("removed a secret")
	}
	fetched, err := f.fetch(ctx, p.fetch)
	if err != nil {
		problems = append(problems, err.Error())
	}
	for _, s := range fetched {
		proof, proceed, err := f.prepare(ctx, s)
		if err != nil {
			problems = append(problems, fmt.Sprintf("cannot prepare the restart for %s: %v", s.Name, err))
		}
		if !proceed {
			f.waiting[s.Name] = s
			continue
		}
		if err := dir.install(s, proof); err != nil {
			versions[s.Version] = false
			problems = append(problems, fmt.Sprintf("cannot write %s: %v", s.Name, err))
			continue
		}
		f.Log.WithFields(logrus.Fields{"name": s.Name, "version": s.Version}).Info("received a secret")
	}

	// Only now, so that a user of several secrets is restarted once and sees them all.
	records, err := dir.records()
	if err != nil {
		problems = append(problems, err.Error())
	}
	results := map[user]error{}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		r := records[name]
		if r.Version == "" {
			continue
		}
		err := f.useSecret(ctx, name, r, results)
		if err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v", name, err))
		}
		versions[r.Version] = err == nil
	}
	if err := f.endTurns(ctx); err != nil {
		problems = append(problems, err.Error())
	}
	if len(problems) > 0 {
		return versions, errors.New(strings.Join(problems, "; "))
	}
	return versions, nil
}

// fetch asks a replica only for the versions that are not waiting for a turn already.
func (f *Follower) fetch(ctx context.Context, wanted map[string]string) ([]secret.Secret, error) {
	missing := maps.Clone(wanted)
	var kept []secret.Secret
	for name, s := range f.waiting {
		if wanted[name] == s.Version {
			kept = append(kept, s)
			delete(missing, name)
		}
	}
	f.waiting = map[string]secret.Secret{}
	fetched, err := f.Fetch(ctx, missing)
	return append(kept, fetched...), err
}

// A user is a unit or a container.
type user struct{ kind, name string }

// restartUsers restarts what a secret owes, and records what it still owes. results has the
// outcomes of this round, which are not repeated.
func (f *Follower) restartUsers(ctx context.Context, name string, r record, results map[user]error) error {
	if len(r.Owed.Units)+len(r.Owed.Containers) == 0 {
		return nil
	}
	var failure error
	restartAll := func(kind string, names []string, restart func(context.Context, string) error) (failed []string) {
		for _, name := range names {
			err, tried := results[user{kind, name}]
			if !tried {
				err = restart(ctx, name)
				results[user{kind, name}] = err
			}
			if err != nil {
				failed = append(failed, name)
				failure = fmt.Errorf("cannot restart the %s %s: %w", kind, name, err)
			}
		}
		return failed
	}
	r.Owed.Units = restartAll("unit", r.Owed.Units, f.Restarter.RestartUnit)
	r.Owed.Containers = restartAll("container", r.Owed.Containers, f.Restarter.RestartContainer)
	if err := (files{f.Root}).save(name, r); err != nil {
		return err
	}
	return failure
}
