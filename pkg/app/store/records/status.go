package records

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

// UnknownError is the name of a group that does not exist.
type UnknownError string

func (e UnknownError) Error() string {
	return fmt.Sprintf("no group is named %q; 'nodectl group list' lists them", string(e))
}

// List returns all groups, deleted and orphaned groups too, sorted by name. It needs neither a quorum nor
// more than the reader role.
func List(ctx context.Context, store clientv3.KV) ([]rollout.Status, error) {
	return list(ctx, store, keyspace.Stale())
}

// ListCurrent is List through a quorum, so its result is not stale.
func ListCurrent(ctx context.Context, store clientv3.KV) ([]rollout.Status, error) {
	return list(ctx, store)
}

func list(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) ([]rollout.Status, error) {
	m, err := Load(ctx, store, false, options...)
	if err != nil {
		return nil, err
	}
	all, state := []rollout.Status{}, m.State()
	for _, name := range state.Names() {
		all = append(all, state.Status(name))
	}
	return all, nil
}

// Wait follows a group from a revision on, until its rollout has settled or a later rollout has
// begun. It calls changed with each state, and lost whenever it has to reconnect.
func Wait(ctx context.Context, store *clientv3.Client, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, error) {
	status, _, err := WaitWithCache(ctx, store, name, revision, changed, lost)
	return status, err
}

// WaitWithCache is Wait that also returns what the last status was made from. That is as fresh as a new Load would be.
func WaitWithCache(ctx context.Context, store *clientv3.Client, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, *Cache, error) {
	ctx, settled := context.WithCancelCause(ctx)
	defer settled(nil)
	errSettled := errors.New("settled")
	var status rollout.Status
	var last *Cache
	clock.Retry(ctx, func() error {
		m, err := Load(ctx, store, false)
		if err != nil {
			return err
		}
		last = m
		return mirror.Keep(clientv3.WithRequireLeader(ctx), store, m.Copy, func() error {
			status = m.State().Status(name)
			if status.Target.Number < revision {
				return nil
			} else if status.Target.Number == revision {
				changed(status)
				if !status.Settled() {
					return nil
				}
			}
			settled(errSettled)
			return errSettled
		})
	}, func(err error) {
		if !errors.Is(err, mirror.ErrBehind) { // usual among several endpoints
			lost(err)
		}
	})
	if err := context.Cause(ctx); !errors.Is(err, errSettled) {
		return status, nil, err
	}
	return status, last, nil
}
