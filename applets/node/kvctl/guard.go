package kvctl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/exitcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The store lets an operator write anything. So kvctl itself keeps a command from changing the
// keys of a corebox cluster in passing: the command has to name them.

// A clusterGuard asks the store whether it is a cluster's, once, and only if that matters.
type clusterGuard struct {
	store          clientv3.KV
	asked, cluster bool
	skipped        int
}

func (g *clusterGuard) isCluster(ctx context.Context) (bool, error) {
	if g.asked {
		return g.cluster, nil
	}
	reply, err := g.store.Get(ctx, layout.FormatKey, clientv3.WithCountOnly())
	// Only a store with etcd's users denies that, and a cluster's has none.
	if err != nil && !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return false, err
	}
	g.asked, g.cluster = true, err == nil && reply.Count > 0
	return g.cluster, nil
}

// Skips reports whether a copy must leave a key out.
func (g *clusterGuard) Skips(ctx context.Context, key string) (bool, error) {
	if !strings.HasPrefix(key, layout.Reserved) {
		return false, nil
	}
	cluster, err := g.isCluster(ctx)
	if cluster {
		g.skipped++
	}
	return cluster, err
}

func (g *clusterGuard) report(t *tool, hint string) {
	if g.skipped > 0 {
		_, _ = fmt.Fprintf(t.Err, "%s: skipped %d key(s) below %s, which belong to the cluster%s\n", t.Name, g.skipped, layout.Reserved, hint) // only a note
	}
}

// namesClusterKeys reports whether a key or prefix is so explicit that it cannot be an oversight.
func namesClusterKeys(key string) bool {
	return strings.HasPrefix(key, layout.Root) || strings.HasPrefix(key, layout.Updates)
}

// sweepsClusterKeys reports whether the range of a deletion has keys below layout.Root without lying within it.
func sweepsClusterKeys(key, end string) bool {
	const open = "\x00" // as an end
	rootEnd := clientv3.GetPrefixRangeEnd(layout.Root)
	if end == "" || key >= rootEnd {
		return false
	}
	if end == open {
		return true
	}
	within := key >= layout.Root && end <= rootEnd
	return end > layout.Root && !within
}

// guardDeletions refuses the operations if one would erase a cluster's keys along with others.
func (r *request) guardDeletions(ctx context.Context, ops ...clientv3.Op) error {
	guard := clusterGuard{store: timed{r.store, r}}
	for _, op := range ops {
		if !op.IsDelete() || !sweepsClusterKeys(string(op.KeyBytes()), string(op.RangeBytes())) {
			continue
		}
		cluster, err := guard.isCluster(ctx)
		if err != nil {
			return err
		}
		if cluster {
			return exitcode.Errorf(exitcode.Failure, "permission denied: the range includes the cluster's own keys, below %s: "+
				"delete narrower ranges, or name those keys if you mean them", layout.Root)
		}
	}
	return nil
}
