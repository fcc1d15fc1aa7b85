package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/unfinished"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
)

// `restic init` writes a key and then the file config. If it is interrupted between the two, restic neither opens the
// repository nor creates it again, and has no command that removes the key.

const (
	// initGrace is how long an init may go on after its operation was stopped.
	initGrace = 10 * time.Second
	// initPatience lets another init write its config, if that is still under way.
	initPatience = 3 * time.Second
	// creatorPatience is how long another node may take for a whole init.
	creatorPatience = 30 * time.Second
)

// isCreatedByAnother keeps nodes that share the cluster's directory from running an init at the same time, which would leave
// the config of one with the key of another. The node that makes the repository's directory runs it, and the others wait.
func (r *Repository) isCreatedByAnother(ctx context.Context) bool {
	if !r.Settings.IsInherited || !r.Settings.IsInDirectory() {
		return false
	}
	dir := observe.RealPath(r.Settings.Repository)
	if err := os.Mkdir(dir, 0o700); !errors.Is(err, fs.ErrExist) { // restic reports any other error
		return false
	}
	const poll = 250 * time.Millisecond
	for range creatorPatience / poll {
		if _, err := os.Stat(filepath.Join(dir, "config")); err == nil {
			return true
		}
		r.Op.Host().Sleep(ctx, poll)
	}
	return false
}

func (r *Repository) initialize(ctx context.Context) error {
	err := r.initOnce(ctx)
	if !errors.Is(err, restic.ErrNoConfig) {
		return err
	}
	r.Op.Host().Sleep(ctx, initPatience)
	err = unfinished.RemoveKeys(ctx, *r.Settings)
	if errors.Is(err, unfinished.ErrHasData) {
		return fmt.Errorf("%w; put that file back, or choose another destination", restic.ErrNoConfig)
	}
	if err != nil {
		return fmt.Errorf("%w, as when its creation was interrupted; if it has no snapshots, delete the files in its directory keys, which the node cannot do: %s", restic.ErrNoConfig, r.Redact(err.Error()))
	}
	return r.initOnce(ctx)
}

func (r *Repository) initOnce(ctx context.Context) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	lasting, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(initGrace, func() { cancel(context.Cause(ctx)) }) })
	defer stop()
	return r.Run(lasting, Run{Args: []string{"init"}, Stdout: io.Discard, isBrief: true})
}
