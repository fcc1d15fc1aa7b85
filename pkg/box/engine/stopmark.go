package engine

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// stopMark is a file that stands in for Record.Stopped while that cannot be stored. It is empty, and so
// needs no block of a full disk. It names the run, so a later start by any release makes it void.
func (e *Engine) stopMark(r *Record) string {
	return filepath.Join(e.dir(r.ID), fmt.Sprint("stopped-", r.StartedAt.UnixNano()))
}

// markStop takes a record that could not be stored.
func (e *Engine) markStop(r *Record) {
	if !r.Stopped {
		return
	}
	err := os.WriteFile(e.stopMark(r), nil, 0o600)
	if err == nil {
		err = atomicfile.SyncDir(e.dir(r.ID))
	}
	if err != nil {
		e.config.Log.WithError(err).WithField("container", r.ID).Warn("cannot record the stop yet; after a crash, the container may start again")
	}
}

// recallStops comes BEFORE any restart policy is applied.
func (e *Engine) recallStops() {
	for _, c := range e.List() {
		if _, err := os.Lstat(e.stopMark(new(c.Record()))); err != nil {
			continue
		}
		c.unstored.Store(true)
		_, _ = e.halt(c) // it fails only for a container that was removed
	}
}
