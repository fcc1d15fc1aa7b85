package escrow

import (
	"context"
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/caller/callertest"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A forbidding store refuses the read by which an operator is recognized.
type forbidding struct{ clientv3.KV }

func (f forbidding) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if clientv3.OpGet(key, options...).IsCountOnly() {
		return nil, os.ErrPermission
	}
	return f.KV.Get(ctx, key, options...)
}

func TestARefusedApprovalUnlocksNothing(t *testing.T) {
	r := newReplica(t)
	store := r.server.Store
	put(r, layout.Escrow+callertest.Name, record{Deposit: sealed.Deposit{Key: []byte("key"), Ticket: "ticket", Policy: r.policy}, Appeal: &r.update})
	_, err := Approve(r.ctx, store, callertest.Name, "0000")
	require.ErrorContains(t, err, "another fingerprint")
	_, err = Approve(r.ctx, store, "a/b", "")
	require.Equal(t, registry.CheckName("a/b"), err)
	_, err = Approve(r.ctx, forbidding{store}, callertest.Name, "")
	require.ErrorIs(t, err, os.ErrPermission)
	_, err = List(r.ctx, forbidding{store})
	require.ErrorIs(t, err, os.ErrPermission)
	require.Contains(t, send(r, nil, appealPath, appeal{"a/b", "ticket", r.update}).Body.String(), "expected an appeal")
	require.Equal(t, http.StatusAccepted, send(r, nil, appealPath, appeal{callertest.Name, "ticket", r.update}).Code)
}

func TestADecisionOnOutdatedRecordsIsNotStored(t *testing.T) {
	r := newReplica(t)
	store, node := r.server.Store, layout.Nodes+callertest.Name
	for _, meanwhile := range []clientv3.Op{clientv3.OpPut(layout.Escrow+callertest.Name, "{}"), clientv3.OpPut(node, "{}"), clientv3.OpDelete(node)} {
		rounds := 0
		err := update(r.ctx, store, callertest.Name, func(a *account) error {
			rounds++
			if rounds > 1 {
				require.Empty(t, a.record.Ticket)
				return nil
			}
			a.record.Ticket = "outdated"
			_, err := store.Do(r.ctx, meanwhile)
			return err
		})
		require.NoError(t, err)
		require.Equal(t, 2, rounds, "%s", meanwhile.KeyBytes())
	}
}
