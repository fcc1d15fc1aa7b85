package records

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// ReadRecovery returns the zero value for a cluster that is no recovery, or whose record is damaged. It needs no quorum.
func ReadRecovery(ctx context.Context, store clientv3.KV) (r savedcluster.Recovery, err error) {
	e, err := Recovery.Fetch(ctx, store, keyspace.Stale())
	if err != nil {
		return r, fmt.Errorf("cannot tell whether the cluster is a recovery: %w", err)
	}
	return e.Value, nil
}

// IsRehearsal reports whether the cluster only rehearses a recovery. It needs no quorum.
func IsRehearsal(ctx context.Context, store clientv3.KV) (bool, error) {
	r, err := ReadRecovery(ctx, store)
	return r.IsRehearsal, err
}
