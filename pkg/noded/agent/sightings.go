package agent

import (
	"context"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// sightings are the times at which a replica last saw each node live. They go to the store only
// for nodes that are down, so a healthy cluster writes nothing.
type sightings map[string]time.Time

// update takes the nodes, and the names that have a time in the store. It returns the times to
// store and the names to delete. A node that this replica never saw gets no time.
func (s *sightings) update(entries []registry.Entry, stored []string, now time.Time) (put sightings, remove []string) {
	next, down := sightings{}, map[string]bool{}
	for _, e := range entries {
		last, seen := (*s)[e.Name]
		switch {
		case e.Status != nil:
			next[e.Name] = now
		case seen:
			next[e.Name] = last
		}
		down[e.Name] = e.Status == nil
	}
	*s, put = next, sightings{}
	for name, last := range next {
		if down[name] {
			put[name] = last
		}
	}
	for _, name := range stored {
		delete(put, name)
		if !down[name] {
			remove = append(remove, name)
		}
	}
	return put, remove
}

// noteVersions returns the version with which each node was last live, given the result of its last call.
func noteVersions(before map[string]string, entries []registry.Entry) map[string]string {
	versions := map[string]string{}
	for _, e := range entries {
		versions[e.Name] = before[e.Name]
		if e.Status != nil {
			versions[e.Name] = e.Status.Version
		}
	}
	return versions
}

func (s *sightings) record(ctx context.Context, env *Env, entries []registry.Entry, versions map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, peerInterval)
	defer cancel()
	stored, err := registry.LastSeen.FetchNames(ctx, env.Store, keyspace.Stale())
	if err != nil {
		return err
	}
	put, remove := s.update(entries, stored, time.Now().Truncate(time.Second).UTC())
	var writes []keyspace.Write
	for name, last := range put {
		version := registry.LastVersion{Version: versions[name], Seen: last}
		writes = append(writes, registry.LastSeen.At(name).Put(last), registry.LastVersions.At(name).Put(version))
	}
	for _, name := range remove {
		writes = append(writes, registry.LastSeen.At(name).Delete(), registry.LastVersions.At(name).Delete())
	}
	return writeAsOperator(ctx, env, writes)
}

// writeAsOperator needs no conditions: replicas agree to within a round, and the next one
// removes a time that was written too late.
func writeAsOperator(ctx context.Context, env *Env, writes []keyspace.Write) error {
	if len(writes) == 0 {
		return nil
	}
	store, err := env.Root.Access(local.OperatorFile).Dial()
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // every write was acknowledged before
	const maxOps = 100                   // kvd takes 128
	for batch := range slices.Chunk(writes, maxOps) {
		if err := keyspace.Commit(ctx, store, nil, batch...); err != nil {
			return err
		}
	}
	return nil
}
