package records

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/keys"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// ReadGoal returns the revision in effect, and the group's claim at the same moment.
func ReadGoal(ctx context.Context, store clientv3.KV, group string) (goal rollout.Revision, claim transfer.Claim, err error) {
	reply, err := keys.Commit(ctx, store, nil, clientv3.OpGet(transfer.ClaimKey(group)), clientv3.OpGet(keys.Specs+group), clientv3.OpGet(keys.Rollouts+group))
	if err != nil {
		return goal, claim, err
	}
	c := New()
	for _, response := range reply.Responses {
		for _, kv := range response.GetResponseRange().Kvs {
			c.Put(string(kv.Key), kv.Value, kv.ModRevision, false)
		}
	}
	return c.InEffect(group), c.Claims[group], nil
}
