package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/cluster/rollout"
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
		_, err := awaitRollout(ctx, store, "shop", 2, func(rollout.Status) {}, func(error) {})
		require.ErrorContains(t, err, "nodectl group status shop --wait")
	})
}

func TestStatusLeavesOutOtherApplications(t *testing.T) {
	all := []rollout.Status{{Name: "shop"}, {Name: "shop-web"}}
	for i := range all {
		require.NoError(t, json.Unmarshal([]byte(`[{"name": "web"}]`), &all[i].Target.Services))
	}
	for topic, want := range map[string]bool{
		"workload shop-web-1": true, "workload shop/web": true, "service web (shop-web-1:80)": true, "backup shop/web": true, "workload named": true,
		"workload shop-web-web-1": false, "workload shop-web/web": false, "service web (shop-web-web-1:80)": false, "backup shop-web/web": false,
	} {
		require.Equal(t, want, mayConcern(topic+": it fails", all[0], all), topic)
	}
}
