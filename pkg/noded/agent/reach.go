package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/reach"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/baseline"
)

// baselineFile outlasts a config that restarts noded, which would otherwise take the changed
// node for the baseline.
const baselineFile = "/run/corebox/reach.json"

// workingPaths are the paths that worked before a trial.
type workingPaths struct {
	Trial string       `json:"trial"`
	Paths []reach.Path `json:"paths"`
}

// sparingNewConnections fails a config after which a kind of connection between the node and the
// other replicas can no longer be opened. A connection that was blocked before does not count.
func sparingNewConnections(env *Env, machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		if request.Verb != follower.Try {
			return machine(ctx, request)
		}
		before, err := pathsBefore(ctx, env, request.Trial.ID)
		if err != nil {
			return follower.Reply{}, err
		}
		reply, err := machine(ctx, request)
		if err != nil || reply.Failure != "" {
			return reply, err
		}
		limit := rollout.Turn{Timeout: request.Trial.Timeout}.Reach()
		if lost := awaitPaths(ctx, env, before, limit); len(lost) > 0 {
			reply.Failure = fmt.Sprintf("cut off: with the new config no new connection %v could be opened for %v", lost[0], limit)
		}
		return reply, ctx.Err()
	}
}

func pathsBefore(ctx context.Context, env *Env, trial string) ([]reach.Path, error) {
	var b workingPaths
	if jsonfile.Read(env.Root.Path(baselineFile), &b) == nil && b.Trial == trial { // absent before the first trial
		return b.Paths, nil
	}
	node, _ := env.Node()
	b = workingPaths{Trial: trial, Paths: survey(ctx, env, reach.Paths(node.Replica))}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err := jsonfile.Write(env.Root.Path(baselineFile), b, 0o644); err != nil {
		env.Log.WithError(err).Warn("cannot store which connections work")
	}
	return b.Paths, nil
}

// awaitPaths returns the paths that do not work within the limit.
func awaitPaths(ctx context.Context, env *Env, paths []reach.Path, limit time.Duration) []reach.Path {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		working := survey(ctx, env, paths)
		paths = baseline.Lasting(paths, func(p reach.Path) baseline.State {
			switch {
			case slices.Contains(working, p):
				return baseline.Works
			case isUnused(ctx, env, p):
				return baseline.Removed
			}
			return baseline.Fails
		})
		if len(paths) == 0 || !clock.Sleep(ctx, time.Second) {
			return paths
		}
	}
}

// isUnused reports whether a path has ceased to matter: the node was demoted, the last other
// replica was removed, or the port was a program's that the config has stopped.
func isUnused(ctx context.Context, env *Env, p reach.Path) bool {
	node, _ := env.Node()
	if !slices.Contains(reach.Paths(node.Replica), p) || len(env.otherReplicas()) == 0 {
		return true
	}
	return p.Inbound && errors.Is(reach.Connect(ctx, env.Address, p.Port), syscall.ECONNREFUSED)
}

func survey(ctx context.Context, env *Env, paths []reach.Path) []reach.Path {
	replicas := lists.Map(env.otherReplicas(), netip.AddrPort.Addr)
	return reach.Survey(ctx, env.Access.TLS(), replicas, paths)
}
