package release

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/objects"
	"github.com/corebox-os/corebox/pkg/update/internal/mutex"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// errConflict means that a change was made for a state that has passed. Nodes see nothing of it.
var errConflict = errors.New("another publisher has changed it meanwhile; run the command again")

// A change is what a publisher makes visible in one turn.
type change struct {
	files   []file   // each AFTER those that it refers to
	needs   []string // uploaded before; another publisher may have taken one for garbage since
	deletes []string
	repairs bool // numbered metadata that is there may be damaged, and is replaced
}

// creates reports whether a file of the change must not replace another.
func (c change) creates(name string) bool {
	return !c.repairs && strings.HasPrefix(name, "metadata/") && name != tufclient.TimestampFile
}

// commit applies a change to the state that was read under r.lock, and returns how many of its files
// are published. A directory is locked all that time. A destination is locked only here, because
// its lock is a short lease, and so the change may turn out to be too late.
func (r *Repository) commit(c change) (written int, err error) {
	if r.remote == nil {
		return r.commitToDirectory(c)
	}
	for _, f := range c.files {
		if r.beforeWrite != nil {
			if err := r.beforeWrite(f.name); err != nil {
				return 0, err
			}
		}
	}
	written, err = r.commitToRemote(c)
	for _, f := range c.files[:written] {
		if err := r.store(f.name, bytes.NewReader(f.data)); err != nil {
			return written, err
		}
	}
	if err != nil {
		return written, fmt.Errorf("cannot change %s: %w", r.Dir, err)
	}
	return written, nil
}

func (r *Repository) commitToDirectory(c change) (written int, err error) {
	for i, f := range c.files {
		if err := r.write(f.name, f.data); err != nil {
			return i, err
		}
	}
	for _, name := range c.deletes {
		if err := r.remove(name); err != nil {
			return len(c.files), err
		}
	}
	return len(c.files), nil
}

func (r *Repository) commitToRemote(c change) (written int, err error) {
	to := r.remote
	apply, err := to.prepare(to.ctx, c)
	if err != nil || apply == nil {
		return 0, err
	}
	err = mutex.Do(to.ctx, to, r.logWaiting, func(ctx context.Context) error {
		if err := to.checkApplies(ctx, c); err != nil {
			return err
		}
		written, err = apply(ctx, to.base)
		return err
	})
	for _, f := range c.files[:written] {
		to.note(f)
	}
	return written, err
}

func (r *Repository) logWaiting() {
	r.logf("waiting for another publisher; the lock of one that was interrupted expires in 30 s")
}

// note records a file that this publisher has committed.
func (to *remote) note(f file) {
	to.listed[f.name] = objects.Info{Name: f.name, Size: int64(len(f.data)), Modified: time.Now()}
	to.roots = len(to.listedRoots())
	if f.name == tufclient.TimestampFile {
		to.base = f.data
	}
}

// checkApplies fails with errConflict unless the destination is as the change expects it.
func (to *remote) checkApplies(ctx context.Context, c change) error {
	if err := to.list(ctx); err != nil {
		return err
	}
	timestamp, err := to.read(ctx, tufclient.TimestampFile)
	if err != nil {
		return err
	}
	if !bytes.Equal(timestamp, to.base) || len(to.listedRoots()) != to.roots {
		return errConflict
	}
	for _, name := range c.needs {
		if _, found := to.listed[name]; !found {
			return errConflict
		}
	}
	for _, f := range c.files {
		if _, found := to.listed[f.name]; !found || !c.creates(f.name) {
			continue
		}
		present, err := to.read(ctx, f.name)
		if err != nil {
			return err
		}
		if !bytes.Equal(present, f.data) {
			return errConflict
		}
	}
	return nil
}
