// Package agent is noded: it keeps a node in its cluster, and runs the components that work
// with the store.
package agent

import (
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// A component runs until its context ends. If it returns earlier, it is started again. It is
// also started while the store is unreachable, and restarted when the node's address or its part
// in the store changes.
type component struct {
	name string
	run  func(context.Context, *Env) error
}

func components() []component {
	return []component{
		// One line each, sorted by name.
		{"address", runAddress},
		{"aging", runAging},
		{"clock", runClock},
		{"data", runData},
		{"docker", runDocker},
		{"enroll", runEnroll},
		{"escrow", runEscrow},
		{"events", runEvents},
		{"firewall", runFirewall},
		{"forward", runForward},
		{"groups", runGroups},
		{"health", runHealth},
		{"https", runHTTPS},
		{"inspect", runInspect},
		{"metrics", runMetrics},
		{"offline findings", runOfflineFindings},
		{"peers", onReplica(runPeers)},
		{"places", runPlaces},
		{"ports", runPorts},
		{"rehearsal", runRehearsal},
		{"revocations", runRevocations},
		{"rollouts", onReplica(runRollouts)},
		{"schedules", runSchedules},
		{"secrets", runSecrets},
		{"space", runSpace},
		{"store status", onReplica(runStoreStatus)},
		{"tunnel", runTunnel},
		{"updates", runUpdates},
		{"upkeep", onReplica(runUpkeep)},
		{"volume keys", runVolumeKeys},
		{"workloads", runWorkloads},
	}
}

// onReplica makes a component idle on a watcher.
func onReplica(run func(context.Context, *Env) error) func(context.Context, *Env) error {
	return func(ctx context.Context, env *Env) error {
		if node, _ := env.Node(); node.Replica {
			return run(ctx, env)
		}
		<-ctx.Done()
		return nil
	}
}

const maxRestartDelay = 30 * time.Second

// supervise runs c until ctx ends. A failure shows in the node's status until c has run again
// for a while.
func supervise(ctx context.Context, env *Env, c component) {
	own := *env
	own.Log = env.Log.WithField("component", c.name)
	for delay := time.Second; ; delay = min(2*delay, maxRestartDelay) {
		began := time.Now()
		recovered := time.AfterFunc(5*time.Second, func() { env.Report(c.name+" failed", nil) })
		attempt, cancel := context.WithCancel(ctx)
		err := c.run(attempt, &own)
		cancel()
		recovered.Stop()
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > maxRestartDelay {
			delay = time.Second
		}
		if err != nil {
			own.Log.WithError(err).Warn("component failed; restarting it")
			env.Report(c.name+" failed", err)
		}
		if !clock.Sleep(ctx, delay) {
			return
		}
	}
}

// start runs a task in the background. stop ends it and waits.
func start(ctx context.Context, task func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { task(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}
