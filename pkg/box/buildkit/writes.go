package buildkit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// unsyncedFile exists in the build cache from the start of a build until its files are on disk,
// and holds the boot ID.
const unsyncedFile = "unsynced"

// writes keeps a power cut from causing wrong images. BuildKit syncs its databases, but not the
// files of a step, so after one it would take empty files for the step's result.
type writes struct {
	dir  string
	boot []byte
	log  *logrus.Entry

	mu      sync.Mutex
	builds  int  // running, or not yet synced
	failed  bool // a sync
	syncing sync.WaitGroup
}

// openWrites empties the build cache if the host went down during a build.
func openWrites(dir string, log *logrus.Entry) (*writes, error) {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil, err
	}
	w := &writes{dir: dir, boot: boot, log: log}
	interrupted, err := os.ReadFile(w.file())
	if errors.Is(err, fs.ErrNotExist) {
		return w, nil
	}
	if err == nil && !bytes.Equal(interrupted, boot) {
		log.Warn("discarding the build cache: the host went down during a build")
		err = w.discard()
	}
	if err == nil {
		err = atomicfile.SyncAll(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot recover the build cache: %w", err)
	}
	return w, os.Remove(w.file())
}

func (w *writes) file() string { return filepath.Join(w.dir, unsyncedFile) }

func (w *writes) discard() error {
	entries, err := os.ReadDir(w.dir)
	for _, entry := range entries {
		if entry.Name() != unsyncedFile {
			err = errors.Join(err, os.RemoveAll(filepath.Join(w.dir, entry.Name())))
		}
	}
	return err
}

// begin comes BEFORE a build, and end after it.
func (w *writes) begin() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.builds == 0 {
		if err := atomicfile.Write(w.file(), w.boot, 0o600); err != nil {
			return fmt.Errorf("cannot write to the build cache: %w", err)
		}
	}
	w.builds++
	return nil
}

// end does not keep the client waiting for the disk.
func (w *writes) end() {
	w.syncing.Go(func() {
		err := atomicfile.SyncAll(w.dir)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.failed = w.failed || err != nil
		if w.builds--; w.builds == 0 && !w.failed {
			err = os.Remove(w.file())
		}
		if err != nil {
			w.log.WithError(err).Warn("cannot sync the build cache")
		}
	})
}

// wait returns when the builds that have ended are on disk.
func (w *writes) wait() { w.syncing.Wait() }
