package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/kv/backend"
)

// After a repair, the damaged files are kept for the operator, but only while the space is not needed.

var (
	errNoSpaceForCopy  = errors.New("the disk is too full")
	errFitsOnlyInPlace = errors.New("the disk is too full for two databases")
)

// spareBytes stay free beside a new database, for the log and the first commits.
const spareBytes = 2 << 20

// allocated returns the bytes that deleting a file would free.
func allocated(path string) int64 {
	var stat syscall.Stat_t
	if syscall.Stat(path, &stat) != nil || stat.Nlink > 1 {
		return 0
	}
	return stat.Blocks * 512
}

func (s *Server) keptFile() string { return backend.Damaged(s.file("db")) }

func (s *Server) dropKept() error {
	if !present(s.keptFile()) {
		return nil
	}
	s.config.Log.WithField("file", s.keptFile()).Warn("deleting the damaged files that were kept, since the disk space is needed")
	return errors.Join(os.RemoveAll(filepath.Join(s.file("log"), "damaged")), os.RemoveAll(s.keptFile()+".manifest"), os.Remove(s.keptFile()))
}

// reserveSpace checks that a new database of so many bytes fits beside the current one. It deletes the
// kept files if that helps.
func (s *Server) reserveSpace(bytes int64) error {
	free, _, err := s.config.disk(s.config.Dir)
	if err != nil {
		return err
	}
	missing := bytes + spareBytes - int64(free)
	kept := allocated(s.keptFile())
	switch {
	case missing <= 0:
		return nil
	case missing <= kept:
		return s.dropKept()
	case missing <= kept+allocated(s.file("db")):
		err = errFitsOnlyInPlace
	default:
		err = errNoSpaceForCopy
	}
	return fmt.Errorf("%w: free %s in %s", err, size.Human(uint64(missing-kept)), s.config.Dir)
}

// spaceForSnapshot returns joinRequest.Space. It fails if not even a
// database of the member's own size would fit.
func (s *Server) spaceForSnapshot() (int64, error) {
	free, _, err := s.config.disk(s.config.Dir)
	if err != nil {
		return 0, err
	}
	beside := int64(free) + allocated(s.keptFile()) - spareBytes
	if beside <= 0 {
		return 0, fmt.Errorf("%w: free at least %s in %s", errNoSpaceForCopy, size.Human(spareBytes), s.config.Dir)
	}
	return beside + allocated(s.file("db")), nil
}

// checkCopyFits takes joinRequest.Space, before this member lets another give up its ID.
func (s *Server) checkCopyFits(ctx context.Context, space int64) error {
	if space == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Election/2)
	defer cancel()
	_ = s.Sync(ctx) // otherwise the size lacks the last writes
	snapshot, err := s.backend.Snapshot()
	if err != nil {
		return err
	}
	defer func() { _ = snapshot.Close() }() // it is not read
	if missing := snapshot.Size - space; missing > 0 {
		return status.Errorf(codes.OutOfRange, "free %s", size.Human(uint64(missing)))
	}
	return nil
}
