package records

import (
	"context"
	"encoding/json"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/internal/app/saved"
)

// IsRehearsal reports whether the cluster only rehearses a recovery. It needs no quorum.
func IsRehearsal(ctx context.Context, store clientv3.KV) (bool, error) {
	reply, err := store.Get(ctx, layout.Recovery, clientv3.WithSerializable())
	if err != nil {
		return false, fmt.Errorf("cannot tell whether the cluster is a rehearsal: %w", err)
	}
	var r saved.Recovery
	return len(reply.Kvs) > 0 && json.Unmarshal(reply.Kvs[0].Value, &r) == nil && r.IsRehearsal, nil
}
