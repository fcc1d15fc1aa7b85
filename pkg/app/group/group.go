// Package group is the released way to the groups of a cluster. Operators call Set; every node runs Follow, and every
// replica Coordinate. It only wraps the packages below pkg/cluster/internal/group. New programs use package apps for
// applications. See docs/adr/0026-group-rollouts.md.
package group

import (
	"context"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/replica/coordinator"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// Limits.
const (
	MaxDocument = records.MaxDocument // bytes, with local files embedded
	MaxGroups   = records.MaxGroups
	MaxHistory  = records.MaxHistory // revisions of a group, besides the stable one
	MaxParallel = records.MaxParallel
	MaxTimeout  = records.MaxTimeout
)

// HelperVerb is the hidden verb of nodectl that runs Serve.
const HelperVerb = records.HelperVerb

type (
	// UnknownError is the name of a group that does not exist.
	UnknownError = records.UnknownError
	// A Proxy is the state of HTTPS, as every role can read it.
	Proxy = records.Proxy
)

// Digest names a document.
func Digest(text []byte) string { return records.Digest(text) }

// List returns all groups, deleted and orphaned groups too, sorted by name. It needs neither a quorum nor more than the reader role.
func List(ctx context.Context, store clientv3.KV) ([]rollout.Status, error) {
	return records.List(ctx, store)
}

// ListCurrent is List through a quorum, so its result is not stale.
func ListCurrent(ctx context.Context, store clientv3.KV) ([]rollout.Status, error) {
	return records.ListCurrent(ctx, store)
}

// Wait follows a group from a revision on, until its rollout has settled or a later revision has
// begun. It calls changed with each state, and lost whenever it has to reconnect.
func Wait(ctx context.Context, store *clientv3.Client, name string, revision int, changed func(rollout.Status), lost func(error)) (rollout.Status, error) {
	return records.Wait(ctx, store, name, revision, changed, lost)
}

// ReadProxy takes the result of List. It needs no quorum.
func ReadProxy(ctx context.Context, store clientv3.KV, groups []rollout.Status) (Proxy, error) {
	return records.ReadProxy(ctx, store, groups)
}

// NodesOfServices returns where each service of a revision belongs.
func NodesOfServices(r rollout.Revision, nodes []registry.Entry) map[string][]string {
	return records.NodesOfServices(r, nodes)
}

// Coordinate runs on every replica until ctx ends, with the operator role. One at a time hands out the
// turns of rollouts, and another takes over ttl after the coordinator has died.
func Coordinate(ctx context.Context, store *clientv3.Client, node string, ttl time.Duration, log *logrus.Entry) {
	coordinator.Run(ctx, store, node, ttl, log)
}
