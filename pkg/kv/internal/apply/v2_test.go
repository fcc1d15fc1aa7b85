package apply

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// TestAlarms has a store without space delete, and one that may be corrupt do nothing.
func TestAlarms(t *testing.T) {
	m := machine(t)
	set, remove := v2store.Wrap(&v2store.Request{Op: v2store.OpSet, Path: "/a"}), v2store.Wrap(&v2store.Request{Op: v2store.OpDelete, Path: "/a"})
	for _, step := range []struct {
		alarm       etcdserverpb.AlarmType
		set, remove error
	}{
		{etcdserverpb.AlarmType_NONE, nil, nil},
		{etcdserverpb.AlarmType_NOSPACE, rpctypes.ErrGRPCNoSpace, nil},
		{etcdserverpb.AlarmType_CORRUPT, rpctypes.ErrGRPCCorrupt, rpctypes.ErrGRPCCorrupt},
	} {
		raise := &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: step.alarm}
		if _, err := m.Apply(&etcdserverpb.InternalRaftRequest{Alarm: raise}, time.Time{}); err != nil {
			t.Fatal(err)
		}
		if _, err := m.Apply(set, time.Time{}); !errors.Is(err, step.set) {
			t.Errorf("%v: a set ends with %v", step.alarm, err)
		}
		if _, err := m.Apply(remove, time.Time{}); !errors.Is(err, step.remove) {
			t.Errorf("%v: a delete ends with %v", step.alarm, err)
		}
	}
}

// machine returns the state machine of a new store.
func machine(t *testing.T) *Machine {
	t.Helper()
	file, err := backend.Open(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	m, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestDeadlines checks that the lease of a v2 key goes with the key, and the key with it.
func TestDeadlines(t *testing.T) {
	file, err := backend.Open(filepath.Join(t.TempDir(), "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	m, err := Load(file)
	if err != nil {
		t.Fatal(err)
	}
	write := func(r *v2store.Request) *v2store.Answer {
		t.Helper()
		answer, err := m.Apply(v2store.Wrap(r), time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		return answer.(*v2store.Answer)
	}
	leases := func(want int) {
		t.Helper()
		if got := len(m.Leases.All()); got != want {
			t.Errorf("%d leases, want %d", got, want)
		}
		if err := file.Commit(m.TakeBatch(), 1, 1); err != nil {
			t.Fatal(err)
		}
		if m, err = Load(file); err != nil {
			t.Fatal(err)
		}
		if got := len(m.Leases.All()); got != want {
			t.Errorf("%d leases came back, want %d", got, want)
		}
	}
	end := time.Unix(2_000_000_000, 0).UnixNano()
	write(&v2store.Request{Op: v2store.OpSet, Path: "/a", Deadline: end})
	write(&v2store.Request{Op: v2store.OpSet, Path: "/b", Deadline: end})
	leases(2)
	write(&v2store.Request{Op: v2store.OpUpdate, Path: "/a"})
	leases(1)
	write(&v2store.Request{Op: v2store.OpUpdate, Path: "/b", Refresh: true, Deadline: end})
	leases(1)
	if answer := write(&v2store.Request{Op: v2store.OpCreate, Path: "/b", Deadline: end}); !errors.As(answer.Err, new(*v2store.Error)) {
		t.Errorf("a second create ends with %v", answer.Err)
	}
	leases(1)
	if _, err := m.Apply(&etcdserverpb.InternalRaftRequest{DeleteRange: &etcdserverpb.DeleteRangeRequest{Key: []byte("/b")}}, time.Time{}); err != nil {
		t.Fatal(err)
	}
	leases(0)

	write(&v2store.Request{Op: v2store.OpSet, Path: "/dir", Dir: true, Deadline: end})
	write(&v2store.Request{Op: v2store.OpSet, Path: "/dir/file", Deadline: end + 1})
	leases(2)
	for _, l := range m.Leases.All() {
		if keys := m.Leases.Keys(l.ID); keys[0] == "/dir/file" {
			continue
		}
		if _, err := m.Apply(&etcdserverpb.InternalRaftRequest{LeaseRevoke: &etcdserverpb.LeaseRevokeRequest{ID: l.ID}}, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	leases(0)
	if n, _ := m.Store.View().Count(nil, nil, 0); n != 1 { // /a
		t.Errorf("%d keys are left", n)
	}
}
