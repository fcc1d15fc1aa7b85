package agent

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/internal/engine"
	"github.com/corebox-os/corebox/pkg/internal/cadence"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/space"
)

// roomPause follows each attempt, because a disk that is full of data stays so.
const roomPause = 30 * time.Minute

// runSpace makes room while the engine's disk is nearly full. A failure is only logged, because runAging warns of the disk.
func runSpace(ctx context.Context, env *Env) error {
	isShort := func() bool { return space.IsShort(string(env.Root)) }
	for cadence.Wait(ctx, agingInterval) {
		if !engine.Runs(env.Root) || !isShort() {
			continue
		}
		if err := env.makeRoom(ctx, isShort); err != nil && ctx.Err() == nil {
			env.Log.WithError(err).Warn("cannot make room on the engine's disk")
		}
		clock.Sleep(ctx, roomPause)
	}
	return nil
}

// makeRoom removes the build cache first, and then as many applications' old images as it takes.
func (env *Env) makeRoom(ctx context.Context, isShort func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	failures := env.pruneBuildCache(ctx)
	for _, l := range project.Locals(string(env.Root)) {
		a, _ := l.Assignment() // runWorkloads reports a damaged one
		if len(a.Services) == 0 || !isShort() {
			continue
		}
		_, err := project.Run(ctx, l.Root, project.Recreate, []string{l.Group}, os.Stderr) // its plan selects the images
		failures = errors.Join(failures, err)
	}
	return failures
}

func (env *Env) pruneBuildCache(ctx context.Context) error {
	boxd, err := engine.Client(env.Root)
	if err != nil {
		return err
	}
	defer func() { _ = boxd.Close() }() // idle connections
	pruned, err := boxd.BuildCachePrune(ctx, client.BuildCachePruneOptions{All: true})
	if pruned.Report.SpaceReclaimed > 0 {
		env.Log.WithField("bytes", pruned.Report.SpaceReclaimed).Info("removed the build cache, because the disk is nearly full")
	}
	return err
}
