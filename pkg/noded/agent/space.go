package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/space"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// roomPause follows each attempt, because a disk that is full of data stays so.
const roomPause = 30 * time.Minute

// A roomMaker frees space while the engine's disk is nearly full.
type roomMaker struct {
	*Env
	isShort    func() bool
	pruneCache func(context.Context) error
	// recreate has a plan made for a group, which selects its old images.
	recreate func(ctx context.Context, group string) (project.Verdict, error)
}

func runSpace(ctx context.Context, env *Env) error {
	root := string(env.Root)
	m := roomMaker{Env: env, pruneCache: env.pruneBuildCache}
	m.isShort = func() bool { return boxconn.Runs(env.Root) && space.IsShort(root) }
	m.recreate = func(ctx context.Context, group string) (project.Verdict, error) {
		return helpercall.Run(ctx, root, project.Recreate, []string{group}, os.Stderr)
	}
	m.run(ctx)
	return nil
}

// run only logs a failure, because runAging warns of the disk.
func (m roomMaker) run(ctx context.Context) {
	for cadence.Wait(ctx, agingInterval) {
		if !m.isShort() {
			continue
		}
		if err := m.makeRoom(ctx); err != nil && ctx.Err() == nil {
			m.Log.WithError(err).Warn("cannot make room on the engine's disk")
		}
		clock.Sleep(ctx, roomPause)
	}
}

// makeRoom removes the build cache first, and then as many applications' old images as it takes.
func (m roomMaker) makeRoom(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	failures := m.pruneCache(ctx)
	for _, l := range projectdir.Locals(string(m.Root)) {
		a, _ := l.Assignment() // runWorkloads reports a damaged assignment
		if len(a.Services) == 0 || !m.isShort() || ctx.Err() != nil {
			continue
		}
		v, err := m.recreate(ctx, l.Group)
		if v.Problem != "" {
			err = fmt.Errorf("%s: %s", l.Group, v.Problem)
		}
		failures = errors.Join(failures, err)
	}
	return failures
}

func (env *Env) pruneBuildCache(ctx context.Context) error {
	boxd, err := boxconn.Client(env.Root)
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
