// Package snapshot saves a store as one file, and makes data directories for the members of
// new clusters out of what an old one has left: such a file, or a data directory of etcd.
// kvctl calls it.
//
// A new cluster has the old one's keys, their history, leases, users and roles. Who the
// members were is forgotten, so that none of them takes the new cluster for its own.
package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/backuppb"
)

// Save writes the store of the member that the client is connected to into a file, which
// appears when it is whole. It returns the version of the server, if that says so.
func Save(ctx context.Context, store clientv3.Maintenance, path string) (version string, err error) {
	answer, err := store.SnapshotWithVersion(ctx)
	if err != nil {
		return "", err
	}
	defer answer.Snapshot.Close()
	part := path + ".part"
	f, err := os.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return "", err
	}
	defer os.Remove(part)
	_, err = io.Copy(f, answer.Snapshot)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return "", fmt.Errorf("cannot write %s: %w", path, err)
	}
	if err := copyChecked(io.Discard, part, false); err != nil {
		return "", fmt.Errorf("cannot save a snapshot: %w", err)
	}
	if err := backend.Check(part); errors.Is(err, backend.ErrDamaged) {
		return "", fmt.Errorf("cannot save a snapshot of this member: %w", err)
	}
	if err := os.Rename(part, path); err != nil {
		return "", err
	}
	return answer.Version, atomicfile.SyncDir(filepath.Dir(path))
}

// TakeBackup has the leader of a client's store add a snapshot to its continuous backups. It returns
// the snapshot's revision when that is stored.
func TakeBackup(ctx context.Context, client *clientv3.Client) (revision int64, err error) {
	revision, err = backuppb.Take(ctx, client.ActiveConnection())
	if status.Code(err) == codes.Unimplemented {
		return 0, errors.New("cannot take a backup: the member has no such call, and may be etcd")
	}
	if err != nil {
		return 0, errors.New(status.Convert(err).Message())
	}
	return revision, nil
}

// hasSum says whether a file of this size has its SHA-256 behind the store, which is whole
// pages. The file in a data directory has none.
func hasSum(size int64) bool { return size%512 == sha256.Size }
