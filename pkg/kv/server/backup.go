package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const backupRoute = "/backup"

// Backup has the leader add a snapshot to its continuous backups now. It returns the snapshot's
// revision when that is stored.
func (s *Server) Backup(ctx context.Context) (revision int64, err error) {
	switch leader := s.Leader(); leader {
	case 0:
		return 0, rpctypes.ErrGRPCNoLeader
	case s.ID():
		revision, err = s.backUpHere(ctx)
	default:
		revision, err = s.backUpOn(ctx, leader)
	}
	if err != nil {
		return 0, status.Errorf(codes.FailedPrecondition, "cannot take a backup: %v", err)
	}
	return revision, nil
}

func (s *Server) backUpHere(ctx context.Context) (int64, error) {
	if s.tail == nil {
		return 0, errors.New("the leader has no --backup-url")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	return s.tail.Demand(ctx)
}

// backupResult follows the headers of the response once the snapshot is stored.
type backupResult struct {
	Revision int64  `json:"revision"`
	Error    string `json:"error,omitempty"`
}

func (s *Server) backUpOn(ctx context.Context, leader uint64) (int64, error) {
	response, err := s.network.Post(ctx, leader, backupRoute, nil)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Close() }()
	var result backupResult
	if err := json.NewDecoder(io.LimitReader(response, 1<<20)).Decode(&result); err != nil {
		return 0, fmt.Errorf("the leader did not respond: %w", err)
	}
	if result.Error != "" {
		return 0, errors.New(result.Error)
	}
	return result.Revision, nil
}

func (s *Server) answerBackup(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).Flush() // the upload may take longer than the caller waits for headers
	revision, err := s.backUpHere(r.Context())
	result := backupResult{Revision: revision}
	if err != nil {
		result.Error = err.Error()
	}
	_ = json.NewEncoder(w).Encode(result) // the caller reports a lost response
}

// shipped returns the last entry that this member knows to be in the backups, or 0.
func (s *Server) shipped() uint64 {
	if s.tail == nil {
		return 0
	}
	return s.tail.Shipped()
}

// learnShipped lets a follower's tail go as far as the leader has shipped. The rest stays, for the
// case that this member takes over.
func (s *Server) learnShipped(r versionRequest) {
	sameStore := r.From.Cluster == s.ClusterID() && r.From.Agreement.Founding == s.Cluster().Agreement.Founding
	if s.tail != nil && sameStore && r.From.Member == s.Leader() {
		s.tail.Release(r.Shipped)
	}
}
