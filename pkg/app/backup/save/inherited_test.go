package save

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/locate"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/pause"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

// lastRuns is a store that has one record under one prefix.
type lastRuns struct {
	clientv3.KV
	prefix string
	record runs.Record
}

func (s lastRuns) Get(_ context.Context, prefix string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	reply := &clientv3.GetResponse{Header: &etcdserverpb.ResponseHeader{}}
	if prefix == s.prefix {
		reply.Kvs = []*mvccpb.KeyValue{{Key: []byte(prefix + "n1/last"), Value: spec.Encode(s.record)}}
	}
	return reply, nil
}

func withEmptyStore() *schedule.Task { return &schedule.Task{Store: &clientv3.Client{KV: lastRuns{}}} }

func TestANewServiceDoesNotHideTheLossOfASharedRepository(t *testing.T) {
	store := lastRuns{prefix: layout.Runs + "shop.db/"}
	store.record.SetData("/nas/shop", nil)
	b := &backup{repo: &repository.Repository{Settings: &project.Backup{IsInherited: true, Repository: "/nas/shop"}}}
	b.task = &schedule.Task{Task: runs.Task{Group: "shop", Service: "new"}, Store: &clientv3.Client{KV: store}}
	b.capture.assignment.Services = []project.Assigned{{Name: "db"}, {Name: "new"}}
	require.True(t, b.wasUsedByOthers(t.Context()))
	b.repo.Settings.Repository = "/other/shop"
	require.False(t, b.wasUsedByOthers(t.Context()))
}

func TestACopyThatThePauseIsTooShortForIsLeftOut(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "config/file=own")
	at := func(target string) locate.Location {
		return locate.Location{Mount: transfer.Mount{Target: target, Name: target}, Place: spec.MountedPlace{Path: target}}
	}
	o := &operation.Operation{Local: projectdir.Local{Root: dir}}
	b := &backup{op: o, repo: &repository.Repository{Op: o, Settings: &project.Backup{IsInherited: true}}}
	b.capture.data = []locate.Location{at("/config"), at("/index")}
	b.capture.copies = []*stagedCopy{{Location: at("/config"), LocalCopy: staging.LocalCopy{To: dir + "/config"}}, {Location: at("/index"), err: pause.ErrTooLong}}
	require.True(t, isTooLarge(b.takeCopies(t.Context())), "beside other services it is first tried again alone")

	b.isAlone, b.capture.mounts = true, nil
	require.NoError(t, b.takeCopies(t.Context()))
	require.Len(t, b.capture.mounts, 1)
	require.Contains(t, b.saved.LeftOut, "/index")
	for _, choice := range []string{"stop: true", "live: true", "exclude: [/index]"} {
		require.ErrorContains(t, b.capture.lack, choice)
	}
}
