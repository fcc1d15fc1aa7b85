package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/cluster/internal/workload"
)

const (
	workloadInterval = 10 * time.Second
	// maxWorkloads keeps the node's status small.
	maxWorkloads = 10
)

// runWorkloads reports the units and containers that should run, and are failed or crash-looping.
func runWorkloads(ctx context.Context, env *Env) error {
	watch := workload.Watch{Node: workload.Node{Root: env.Root}}
	if err := watch.EndStaleDrain(ctx); err != nil {
		return err
	}
	var reported map[string]string
	for failures := 0; ; {
		call, cancel := context.WithTimeout(ctx, 3*workloadInterval)
		dead, err := watch.Dead(call, time.Now())
		cancel()
		failures++
		if err == nil {
			failures = 0
		}
		if failures != 1 { // boxd may be restarting
			problems := workloadProblems(dead, err)
			replaceProblems(env, reported, problems)
			reported = problems
		}
		if !clock.Sleep(ctx, workloadInterval) {
			return nil
		}
	}
}

func workloadProblems(dead map[string]string, err error) map[string]string {
	problems := map[string]string{}
	names := slices.Sorted(maps.Keys(dead))
	for _, name := range names[:min(len(names), maxWorkloads)] {
		problems["workload "+name] = dead[name]
	}
	if len(names) > maxWorkloads {
		problems["further workloads"] = fmt.Sprintf("%d more are dead", len(names)-maxWorkloads)
	}
	if err != nil {
		problems["workloads"] = err.Error()
	}
	return problems
}
