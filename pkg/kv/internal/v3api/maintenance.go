package v3api

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc"

	"github.com/corebox-os/corebox/pkg/kv/backend"
)

type maintenance struct {
	*api
	etcdserverpb.UnsafeMaintenanceServer
}

func (s *maintenance) Status(ctx context.Context, _ *etcdserverpb.StatusRequest) (*etcdserverpb.StatusResponse, error) {
	if err := s.isUser(ctx); err != nil {
		return nil, err
	}
	status, target := s.api.Status(), s.Cluster().Downgrade
	if s.config.Problems != nil {
		status.Errors = append(status.Errors, s.config.Problems()...)
	}
	return &etcdserverpb.StatusResponse{
		Header: s.Header(s.View().Rev), Version: version.Version, StorageVersion: backend.StorageVersion,
		Leader: status.Leader, RaftTerm: status.Term, RaftIndex: status.Committed, RaftAppliedIndex: status.Applied, IsLearner: status.IsLearner,
		DbSize: status.DBSize, DbSizeInUse: status.DBInUse, DbSizeQuota: status.Quota,
		Errors: status.Errors, DowngradeInfo: &etcdserverpb.DowngradeInfo{Enabled: target != "", TargetVersion: target},
	}, nil
}

func (s *maintenance) Alarm(ctx context.Context, r *etcdserverpb.AlarmRequest) (*etcdserverpb.AlarmResponse, error) {
	may := s.isAdmin
	if r.Action == etcdserverpb.AlarmRequest_GET {
		may = s.isUser
	}
	if err := may(ctx); err != nil {
		return nil, err
	}
	done, err := s.do(ctx, &etcdserverpb.InternalRaftRequest{Alarm: r})
	if err != nil {
		return nil, err
	}
	resp := done.(*etcdserverpb.AlarmResponse)
	resp.Header = s.Header(s.View().Rev)
	return resp, nil
}

func (s *maintenance) Defragment(ctx context.Context, _ *etcdserverpb.DefragmentRequest) (*etcdserverpb.DefragmentResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	if err := s.api.Defragment(ctx); err != nil {
		return nil, err
	}
	return &etcdserverpb.DefragmentResponse{}, nil
}

func (s *maintenance) Hash(ctx context.Context, _ *etcdserverpb.HashRequest) (*etcdserverpb.HashResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	hash, err := s.api.Hash(ctx)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.HashResponse{Header: s.Header(s.View().Rev), Hash: hash}, nil
}

func (s *maintenance) HashKV(ctx context.Context, r *etcdserverpb.HashKVRequest) (*etcdserverpb.HashKVResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	hash, compacted, rev, err := s.api.HashKV(ctx, r.Revision)
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.HashKVResponse{Header: s.Header(s.View().Rev), Hash: hash, CompactRevision: compacted, HashRevision: rev}, nil
}

// TakeBackup is for package backuppb.
func (s *maintenance) TakeBackup(ctx context.Context) (int64, error) {
	if err := s.isAdmin(ctx); err != nil {
		return 0, err
	}
	return s.Backup(ctx)
}

// snapshotChunk is how much of a snapshot goes into a message.
const snapshotChunk = 64 << 10

// Snapshot sends the store's file, and behind it its SHA-256.
func (s *maintenance) Snapshot(_ *etcdserverpb.SnapshotRequest, stream grpc.ServerStreamingServer[etcdserverpb.SnapshotResponse]) error {
	if err := s.isAdmin(stream.Context()); err != nil {
		return err
	}
	snapshot, err := s.api.Snapshot(stream.Context())
	if err != nil {
		return err
	}
	defer snapshot.Close()
	out := &snapshotWriter{stream: stream, left: snapshot.Size}
	sum := sha256.New()
	if err := snapshot.WriteVerified(stream.Context(), io.MultiWriter(out, sum)); err != nil {
		return err
	}
	if err := out.flush(); err != nil {
		return err
	}
	return out.send(sum.Sum(nil))
}

// A snapshotWriter makes messages of what is written to it.
type snapshotWriter struct {
	stream grpc.ServerStreamingServer[etcdserverpb.SnapshotResponse]
	left   int64 // bytes that are still to be written
	buffer []byte
}

func (w *snapshotWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), snapshotChunk-len(w.buffer))
		w.buffer, rest = append(w.buffer, rest[:n]...), rest[n:]
		if len(w.buffer) == snapshotChunk {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), nil
}

func (w *snapshotWriter) flush() error {
	if len(w.buffer) == 0 {
		return nil
	}
	w.left -= int64(len(w.buffer))
	data := w.buffer
	w.buffer = make([]byte, 0, snapshotChunk) // the old one may still be on its way
	return w.send(data)
}

func (w *snapshotWriter) send(data []byte) error {
	return w.stream.Send(&etcdserverpb.SnapshotResponse{RemainingBytes: uint64(w.left), Blob: data, Version: backend.StorageVersion})
}

func (s *maintenance) MoveLeader(ctx context.Context, r *etcdserverpb.MoveLeaderRequest) (*etcdserverpb.MoveLeaderResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	if s.Leader() != s.ID() {
		return nil, rpctypes.ErrGRPCNotLeader
	}
	if err := s.api.MoveLeader(ctx, r.TargetID); err != nil {
		return nil, err
	}
	return &etcdserverpb.MoveLeaderResponse{}, nil
}

var errUnknownMethod = errors.New("etcdserver: unknown method")

// Downgrade refuses to prepare for an older version of etcd.
func (s *maintenance) Downgrade(ctx context.Context, r *etcdserverpb.DowngradeRequest) (*etcdserverpb.DowngradeResponse, error) {
	if err := s.isAdmin(ctx); err != nil {
		return nil, err
	}
	var err error
	switch r.Action {
	case etcdserverpb.DowngradeRequest_VALIDATE, etcdserverpb.DowngradeRequest_ENABLE:
		err = s.refuseDowngrade(ctx, r.Version)
	case etcdserverpb.DowngradeRequest_CANCEL:
		err = s.cancelDowngrade(ctx)
	default:
		err = errUnknownMethod
	}
	if err != nil {
		return nil, err
	}
	return &etcdserverpb.DowngradeResponse{Header: s.Header(s.View().Rev), Version: version.Cluster(s.Cluster().Version)}, nil
}
