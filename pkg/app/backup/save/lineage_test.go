package save

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/backuptest"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// replacedAt is the store of a cluster that has a successor.
type replacedAt struct {
	clientv3.KV
	time time.Time
}

func (s replacedAt) Get(_ context.Context, key string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if key != layout.Replaced {
		return &clientv3.GetResponse{}, nil
	}
	return &clientv3.GetResponse{Kvs: []*mvccpb.KeyValue{{Value: spec.Encode(s.time)}}}, nil
}

func TestAReplacedClusterForgetsNothingThatItsSuccessorNeeds(t *testing.T) {
	r, _, _ := backuptest.NewRepository(t)
	before, after := backuptest.SnapshotOf("before", 5), backuptest.SnapshotOf("after", 7)
	store := &clientv3.Client{KV: replacedAt{time: before.Time.Add(time.Hour)}}
	b := &backup{op: r.Op, repo: r, task: &schedule.Task{Store: store}, earlier: []transfer.Snapshot{before, after}}
	b.capture.project = []string{"db"}
	ids, err := b.bequest(t.Context())
	require.NoError(t, err)
	require.Equal(t, []string{"before"}, ids)
}
