package agent

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/internal/cadence"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/runs"
)

const dataInterval = 2 * time.Second

// runData starts the services again that a move or a restore has left stopped.
func runData(ctx context.Context, env *Env) error {
	var repairs sync.WaitGroup
	defer repairs.Wait()
	var reported map[string]string
	for cadence.Wait(ctx, dataInterval) {
		problems := map[string]string{}
		for _, l := range project.Locals(string(env.Root)) {
			released, problem := group.Settle(ctx, l, env.Store, env.Name, os.Stderr)
			if problem != nil {
				problems["data of "+l.Group] = problem.Error()
			}
			if a, _ := l.Assignment(); released && len(a.Services) > 0 { // runWorkloads reports a damaged one,
				repairs.Go(func() { _ = env.repair(ctx, l.Group) }) // and tries again
			}
		}
		replaceProblems(env, reported, problems)
		reported = problems
	}
	return nil
}

// runSchedules reports the jobs and backups that have failed, or have not run.
func runSchedules(ctx context.Context, env *Env) error {
	monitor := runs.Monitor{Root: string(env.Root), Store: env.Store}
	var reported map[string]string
	for cadence.Wait(ctx, workloadInterval) {
		problems := monitor.Problems(ctx, time.Now())
		if topics := slices.Sorted(maps.Keys(problems)); len(topics) > maxWorkloads {
			for _, topic := range topics[maxWorkloads:] {
				delete(problems, topic)
			}
			problems["further jobs and backups"] = fmt.Sprintf("%d more have a problem; see 'appctl status'", len(topics)-maxWorkloads)
		}
		replaceProblems(env, reported, problems)
		reported = problems
	}
	return nil
}
