package gitsync

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// emptyStore has no key, and takes every write.
type emptyStore struct{ etcdserverpb.KVClient }

func (emptyStore) Txn(context.Context, *etcdserverpb.TxnRequest, ...grpc.CallOption) (*etcdserverpb.TxnResponse, error) {
	nothing := &etcdserverpb.ResponseOp{Response: &etcdserverpb.ResponseOp_ResponseRange{ResponseRange: &etcdserverpb.RangeResponse{}}}
	return &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{}, Succeeded: true, Responses: []*etcdserverpb.ResponseOp{nothing}}, nil
}

func TestAPollNamesTheMissingSecret(t *testing.T) {
	store := &clientv3.Client{KV: clientv3.NewKVFromKVClient(emptyStore{}, nil)}
	l := leader{Replica: Replica{Store: store}, settings: gitsource.Settings{Secret: "git-token"}, progress: &progress{store: store}}
	require.NoError(t, l.poll(t.Context()))
	require.Contains(t, l.progress.state().Unreadable, "'nodectl secret set git-token --no-nodes'")
}
