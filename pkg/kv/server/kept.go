package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/size"
)

// After a repair, the damaged files are kept for the operator, but only while the space is not needed.

var (
	errNoSpaceForCopy  = errors.New("the disk is too full")
	errFitsOnlyInPlace = errors.New("the disk is too full for two databases")
)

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
	const spare = 2 << 20 // for the log and the first commits
	missing := bytes + spare - int64(free)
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
