package data

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/pause"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func tagged(id, tags string) transfer.Snapshot {
	return transfer.Snapshot{ID: id, Group: "shop", Tags: strings.Fields(tags)}
}

func TestADumpGoesWithItsSnapshot(t *testing.T) {
	all := []transfer.Snapshot{
		tagged("expired", "db cluster=c dump=1"), tagged("of-expired", "dump-of=db cluster=c dump=1"),
		tagged("kept", "db cluster=c dump=2"), tagged("of-kept", "dump-of=db cluster=c dump=2"),
		tagged("interrupted", "dump-of=db cluster=c dump=3"),
		tagged("of-another-service", "dump-of=other cluster=c dump=4"), tagged("of-another-cluster", "dump-of=db cluster=d dump=5"),
	}
	owner := transfer.Owner{Cluster: "c", Group: "shop", Service: "db"}
	require.Equal(t, []string{"of-expired", "interrupted"}, unusedDumps(owner, all, []string{"expired"}))
	require.Len(t, owner.Complete(all), 2, "no dump counts by itself")
}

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

func withEmptyStore() *task { return &task{store: &clientv3.Client{KV: lastRuns{}}} }

func TestANewServiceDoesNotHideTheLossOfASharedRepository(t *testing.T) {
	store := lastRuns{prefix: layout.Runs + "shop.db/"}
	store.record.SetData("/nas/shop", nil)
	b := &backup{repository: &repository{Backup: &project.Backup{IsInherited: true, Repository: "/nas/shop"}}}
	b.task = &task{Task: runs.Task{Group: "shop", Service: "new"}, store: &clientv3.Client{KV: store}}
	b.assignment.Services = []project.Assigned{{Name: "db"}, {Name: "new"}}
	require.True(t, b.wasUsedByOthers(t.Context()))
	b.Repository = "/other/shop"
	require.False(t, b.wasUsedByOthers(t.Context()))
}

func TestACopyThatThePauseIsTooShortForIsLeftOut(t *testing.T) {
	dir := t.TempDir()
	fsynctest.Write(t, dir, "config/file=own")
	at := func(target string) location {
		return location{Mount: transfer.Mount{Target: target, Name: target}, place: spec.Place{Path: target}}
	}
	b := &backup{repository: &repository{operation: &operation{local: project.Local{Root: dir}}, Backup: &project.Backup{IsInherited: true}}}
	b.data = []location{at("/config"), at("/index")}
	b.copies = []*stagedCopy{{location: at("/config"), localCopy: localCopy{to: dir + "/config"}}, {location: at("/index"), err: pause.ErrTooLong}}
	require.True(t, isTooLarge(b.takeCopies(t.Context())), "beside other services it is first tried again alone")

	b.isAlone, b.mounts = true, nil
	require.NoError(t, b.takeCopies(t.Context()))
	require.Len(t, b.mounts, 1)
	require.Contains(t, b.saved.LeftOut, "/index")
	for _, choice := range []string{"stop: true", "live: true", "exclude: [/index]"} {
		require.ErrorContains(t, b.lack, choice)
	}
}

func TestALoadedDatabaseWinsOverAnotherServicesCopyOfItsFiles(t *testing.T) {
	for _, isFirst := range []bool{true, false} {
		dir := t.TempDir()
		fsynctest.Write(t, dir, "all/db/table=torn all/upload=photo loaded/table=whole")
		outer := arrival{location: location{place: spec.Place{Path: "/srv"}}, staged: dir + "/all"}
		inner := arrival{location: location{place: spec.Place{Path: "/srv/db"}}, staged: dir + "/loaded", prevails: true}
		have, next := outer, inner
		if isFirst {
			have, next = inner, outer
		}
		all, err := withArrival(t.Context(), []arrival{have}, next)
		require.NoError(t, err)
		require.Equal(t, []arrival{outer}, all)
		require.Equal(t, "all/db/table=whole all/upload=photo", fsynctest.Files(t, dir))
	}
}
