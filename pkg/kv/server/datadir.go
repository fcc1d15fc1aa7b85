package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

func present(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// logFiles returns the paths of the log's segments.
func (s *Server) logFiles() (paths []string, err error) {
	files, err := os.ReadDir(s.file("log"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		if strings.HasPrefix(file.Name(), "log-") {
			paths = append(paths, filepath.Join(s.file("log"), file.Name()))
		}
	}
	return paths, err
}

func (s *Server) hasStore() bool {
	info, err := os.Stat(s.file("db"))
	return !errors.Is(err, os.ErrNotExist) && (err != nil || info.Size() > 0)
}

// blankStore reports whether the store's file is missing or holds only what writeFirst writes.
func (s *Server) blankStore() (blank bool) {
	if !s.hasStore() {
		return true
	}
	blank, err := backend.Blank(s.file("db"))
	return blank && err == nil
}

// checkWhole refuses a data directory of which a part is gone. Starting with the rest would
// lose acknowledged writes or repeat a vote.
func (s *Server) checkWhole(me *identity) error {
	segments, err := s.logFiles()
	dir, known := s.config.Dir, me != nil && me.Known
	switch {
	case err != nil:
		return fmt.Errorf("cannot list the WAL: %w", err)
	case me == nil && present(s.file("member/wal")):
		return fmt.Errorf("cannot start: %s is an etcd data directory; convert it with 'kvctl import-etcd %s --data-dir NEW'", dir, dir)
	case me == nil && present(s.file("snap/db")):
		return fmt.Errorf("cannot start: %s is inside an etcd data directory; see 'kvctl import-etcd'", dir)
	case me == nil && !s.hasStore() && present(s.file(".restoring")):
		return fmt.Errorf("cannot start: a restore into %s was interrupted; repeat it, or delete %s to start with an empty store", dir, s.file(".restoring"))
	case !s.hasStore() && (known || len(segments) > 0):
		return s.advise(fmt.Errorf("cannot start: %s has a WAL but no database", dir), fromBackup)
	case me == nil && len(segments) > 0:
		return s.advise(fmt.Errorf("cannot start: %s is missing", identityFile(dir)), fromStore)
	case known && len(segments) == 0, me == nil && s.hasStore() && (!present(s.file("log")) || !s.blankStore()):
		return s.advise(fmt.Errorf("cannot start: %s has a database but no WAL", dir), fromStore)
	}
	return nil
}

// How a member without peers recovers.
const (
	fromBackup  = "needs a backup: 'kvctl snapshot restore FILE"
	fromStore   = "keeps all but its last writes with 'kvctl snapshot restore MOVED/db --skip-hash-check"
	fromRemains = "needs a backup, or keeps what can be read with 'kvctl snapshot restore MOVED/db --skip-hash-check --accept-damage"
)

// advise adds to an error what the operator can do about it.
func (s *Server) advise(err error, alone string) error { return advise(s.config.Dir, err, alone) }

func advise(dir string, err error, alone string) error {
	var afterwards string
	if logDir, err := os.Readlink(filepath.Join(dir, "log")); err == nil { // a restore follows the link
		afterwards = "; in either case, move " + logDir + " away just before the next start"
	}
	return fmt.Errorf("%w; move %s away, and this member rejoins and resyncs from its peers if --initial-cluster names them; "+
		"if they have no quorum without it, first run 'kvctl recover' on one of them, which may be a learner; a single-member cluster then %s --data-dir %s'%s",
		err, dir, alone, dir, afterwards)
}

// clear removes what a member without a place has written so far. A store with any content is
// renamed instead. The log's directory stays: it may be a link or a mount point.
func (s *Server) clear() error {
	paths, err := s.logFiles()
	err = errors.Join(err, os.RemoveAll(wal.EndFile(s.file("log"))))
	for _, path := range slices.Backward(paths) {
		err = errors.Join(err, os.Remove(path))
	}
	if s.blankStore() {
		err = errors.Join(err, os.RemoveAll(s.file("db")))
	} else {
		kept := s.file("db.replaced-" + time.Now().UTC().Format("20060102T150405.000"))
		s.config.Log.WithField("file", kept).Warn("this member resyncs from the cluster; its previous database is kept")
		err = errors.Join(err, os.Rename(s.file("db"), kept))
	}
	if err = errors.Join(err, os.RemoveAll(identityFile(s.config.Dir))); err != nil {
		return fmt.Errorf("cannot empty the data directory: %w", err)
	}
	s.me = identity{}
	return nil
}
