package v3api

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

func TestMaintenance(t *testing.T) {
	s, client := start(t, Config{})
	ctx, endpoint := t.Context(), client.Endpoints()[0]
	put(t, client, "a", "1")
	status, err := client.Status(ctx, endpoint)
	if err != nil || status.Leader != s.ID() || status.Header.Revision != 2 || status.DbSize == 0 || status.DbSizeQuota != 2<<30 || len(status.Errors) > 0 || status.IsLearner {
		t.Error(status, err)
	}
	before, err := client.HashKV(ctx, endpoint, 2)
	if err != nil || before.Hash == 0 || before.HashRevision != 2 {
		t.Error(before, err)
	}
	put(t, client, "a", "2")
	if after, err := client.HashKV(ctx, endpoint, 2); err != nil || after.Hash != before.Hash {
		t.Error(after, err)
	}
	whole, err := client.HashKV(ctx, endpoint, 3)
	if err != nil || whole.Hash == before.Hash {
		t.Error(whole, err)
	}
	if _, err := client.Compact(ctx, 3, clientv3.WithCompactPhysical()); err != nil {
		t.Error(err)
	}
	if after, err := client.HashKV(ctx, endpoint, 3); err != nil || after.Hash != whole.Hash {
		t.Errorf("compacted: %v, %v; before: %v", after, err, whole)
	}
	if _, err := client.HashKV(ctx, endpoint, 9); !errors.Is(err, rpctypes.ErrFutureRev) {
		t.Error(err)
	}
	if _, err := client.Defragment(ctx, endpoint); err != nil {
		t.Error(err)
	}
	if _, err := client.MoveLeader(ctx, 99); !errors.Is(err, rpctypes.ErrBadLeaderTransferee) {
		t.Error(err)
	}
	maintenance := etcdserverpb.NewMaintenanceClient(client.ActiveConnection())
	raise := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: s.ID(), Alarm: etcdserverpb.AlarmType_NOSPACE}
	if _, err := maintenance.Alarm(ctx, raise); err != nil {
		t.Error(err)
	}
	if _, err := client.Put(ctx, "b", ""); !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Error(err)
	}
	if _, err := client.Delete(ctx, "b"); err != nil {
		t.Error(err)
	}
	if list, err := client.AlarmList(ctx); err != nil || len(list.Alarms) != 1 {
		t.Error(list, err)
	}
	if _, err := client.AlarmDisarm(ctx, &clientv3.AlarmMember{}); err != nil {
		t.Error(err)
	}
	put(t, client, "b", "")
}

// TestSnapshot receives the store as a file, with its sum behind it.
func TestSnapshot(t *testing.T) {
	_, client := start(t, Config{})
	put(t, client, "a", "1")
	resp, err := client.SnapshotWithVersion(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(resp.Snapshot)
	if err != nil {
		t.Fatal(err)
	}
	content, sum := data[:len(data)-sha256.Size], data[len(data)-sha256.Size:]
	if want := sha256.Sum256(content); !bytes.Equal(sum, want[:]) || len(content)%512 != 0 || resp.Version != backend.StorageVersion {
		t.Errorf("%d bytes of version %s end with %x", len(data), resp.Version, sum)
	}
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := backend.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if store, err := file.Load(); err != nil || store.View().Rev != 2 {
		t.Error(err)
	}
}

func TestMembers(t *testing.T) {
	s, client := start(t, Config{})
	ctx := t.Context()
	list, err := client.MemberList(ctx)
	if err != nil || len(list.Members) != 1 || list.Members[0].ID != s.ID() {
		t.Fatal(list, err)
	}
	added, err := client.MemberAddAsLearner(ctx, []string{"http://127.0.0.1:1"})
	if err != nil || !added.Member.IsLearner || len(added.Members) != 2 {
		t.Fatal(added, err)
	}
	if _, err := client.MemberAdd(ctx, list.Members[0].PeerURLs); !errors.Is(err, rpctypes.ErrPeerURLExist) {
		t.Error(err)
	}
	if updated, err := client.MemberUpdate(ctx, added.Member.ID, []string{"http://127.0.0.1:2"}); err != nil || len(updated.Members) != 2 {
		t.Error(updated, err)
	}
	if removed, err := client.MemberRemove(ctx, added.Member.ID); err != nil || len(removed.Members) != 1 {
		t.Error(removed, err)
	}
	if _, err := client.MemberRemove(ctx, added.Member.ID); !errors.Is(err, rpctypes.ErrMemberNotFound) {
		t.Error(err)
	}
}
