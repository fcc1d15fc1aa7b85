package restore

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/staging"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
)

// recoverFiles is startOnFiles, with a new timeline for a Postgres that archives its WAL.
func (r *serverRestore) recoverFiles(ctx context.Context, files database.Loading) (now database.Description, err error) {
	at := slices.IndexFunc(r.setup.arrivals, func(a staging.Arrival) bool { return a.Target == r.server.Target })
	if !files.NeedsTimeline || at < 0 {
		return r.restorer.startOnFiles(ctx, files, r.setup)
	}
	var branch database.Branch
	branch.Restored, err = r.openDataDir(r.setup.arrivals[at].Staged)
	if err != nil {
		return now, err
	}
	defer func() { _ = branch.Restored.Close() }() // each write has reported its error
	if replaced, err := r.openDataDir(r.setup.arrivals[at].Place.Path); err == nil {
		branch.Replaced = replaced
		defer func() { _ = replaced.Close() }() // it was only read
	}
	if err := branch.Begin(); err != nil {
		return now, fmt.Errorf("cannot prepare a new timeline: %w", err)
	}
	now, err = r.restorer.startOnFiles(ctx, files, r.setup)
	if err != nil {
		return now, err
	}
	return now, branch.End()
}

// openDataDir takes a copy of the server's mount. No link leads out of that.
func (r *serverRestore) openDataDir(mount string) (*os.Root, error) {
	top, err := os.OpenRoot(mount)
	if err != nil {
		return nil, err
	}
	defer func() { _ = top.Close() }() // it was only read
	rest, _ := spec.Below(r.server.Target, r.server.Dir)
	return top.OpenRoot(cmp.Or(rest, "."))
}
