//go:build !client

package snapshot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/etcdwal"
)

// ImportEtcd takes over the data directory of a member of etcd 3.4 to 3.7 that does not run: the
// store's file, and what stands in the log only. The directory is not changed. Keys that
// etcd 3.4 kept for its API version 2 are another store there, and stay behind.
func ImportEtcd(dir string, o Options) error {
	member := filepath.Join(dir, "member")
	if _, err := os.Stat(member); err != nil {
		return fmt.Errorf("cannot find etcd member data in %s: %w", dir, err)
	}
	fetch := func(db io.Writer) error { return copyUnused(db, filepath.Join(member, "snap", "db")) }
	return o.build(fetch, func(file *backend.Backend, machine *apply.Machine) error {
		index, _ := file.Index()
		entries, err := etcdwal.Entries(filepath.Join(member, "wal"), index)
		if err != nil {
			return err
		}
		return play(machine, entries)
	})
}

// copyUnused copies a store's file, if no etcd has it open.
func copyUnused(to io.Writer, path string) error {
	db, err := backend.Read(path)
	if errors.Is(err, bbolt.ErrTimeout) {
		return fmt.Errorf("cannot read %s while etcd is running: stop it first, or take a snapshot", path)
	}
	if err != nil {
		return err
	}
	defer db.Close()
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(to, f)
	return err
}

// play applies what etcd had in its log but not yet in the store's file.
func play(machine *apply.Machine, entries []*raftpb.Entry) error {
	for _, e := range entries {
		if e.GetType() != raftpb.EntryNormal || len(e.Data) == 0 {
			continue // about members
		}
		r := &etcdserverpb.InternalRaftRequest{}
		if err := proto.Unmarshal(e.Data, r); err != nil || !concernsKeys(r) {
			continue // of the API version 2, which etcd had in another encoding
		}
		_, err := machine.Apply(r, time.Now())
		if _, refused := status.FromError(err); err != nil && !refused { // etcd had refused it too
			return fmt.Errorf("cannot replay WAL entry %d: %w", e.GetIndex(), err)
		}
	}
	return nil
}

// concernsKeys leaves out what is only about members, the time that leases have left, questions
// about users, which etcd has in its log too, and requests that this version has no name for.
func concernsKeys(r *etcdserverpb.InternalRaftRequest) bool {
	found := false
	r.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		switch field.Name() {
		case "header", "ID", "lease_checkpoint", "cluster_version_set", "cluster_member_attr_set", "downgrade_info_set", "downgrade_version_test",
			"auth_status", "authenticate", "auth_user_get", "auth_user_list", "auth_role_get", "auth_role_list":
			return true
		}
		found = true
		return false
	})
	return found
}
