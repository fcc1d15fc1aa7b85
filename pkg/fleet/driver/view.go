package driver

import (
	"context"
	"maps"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/pools"
)

// A View is what others have written to the store.
type View struct {
	pools.Cluster
	Revoked map[string]time.Time
}

// A Source has the variables of a keyspace.Copy that a View is made from.
type Source struct {
	pools.Source
	trust registry.Trust
}

// Copy returns one that is not loaded yet.
func (s *Source) Copy() *keyspace.Copy {
	return keyspace.NewCopy(append(s.Bindings(), registry.TrustKey.Into(&s.trust))...)
}

// View is valid until the copy changes.
func (s *Source) View() View { return View{s.Cluster(), s.trust.Revoked} }

// Follow calls each with every new view, until ctx ends. It needs no quorum, and outlasts the reboots of the replicas.
func Follow(ctx context.Context, store *clientv3.Client, each func(View)) {
	clock.Retry(ctx, func() error {
		var s Source
		stored := s.Copy()
		if err := stored.Load(ctx, store, keyspace.Stale()); err != nil {
			return err
		}
		return mirror.Keep(ctx, store, stored, func() error {
			if !s.HasVoters(time.Now()) {
				note, err := s.ReadVoters().Run(ctx, store)
				if err != nil {
					return err
				}
				note()
			}
			v := s.View()
			v.Groups, v.Progress, v.Permits = maps.Clone(v.Groups), maps.Clone(v.Progress), maps.Clone(v.Permits)
			each(v)
			return nil
		})
	}, func(error) {}) // the command reports the store
}
