package run

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

type absentStore struct{ pb.KVClient }

func (absentStore) Txn(context.Context, *pb.TxnRequest, ...grpc.CallOption) (*pb.TxnResponse, error) {
	return nil, errors.New("connection refused")
}

func TestFollowingARolloutEndsWithoutTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		store := &clientv3.Client{KV: clientv3.NewKVFromKVClient(absentStore{}, nil)}
		r := Runner{Status: &appstatus.Reader{Store: store}}
		_, err := r.AwaitRollout(ctx, "shop", 2, func(rollout.Status) {}, func(error) {})
		require.ErrorContains(t, err, "nodectl group status shop --wait")
	})
}
