package agent

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

const (
	dataInterval = 2 * time.Second
	// queueInterval is how soon a waiting backup follows the one before it.
	queueInterval = time.Second
)

// runData starts the services again that a move or a restore has left stopped.
func runData(ctx context.Context, env *Env) error {
	var repairs sync.WaitGroup
	defer repairs.Wait()
	report := env.reporter()
	for cadence.Wait(ctx, dataInterval) {
		var found []finding.Finding
		for _, l := range projectdir.Locals(string(env.Root)) {
			released, problem := follower.Settle(ctx, l, env.Store, env.Name, os.Stderr)
			if problem != nil {
				subject := finding.Subject{Application: l.Group, Name: l.Group}
				found = append(found, finding.Finding{Kind: finding.Data, Subject: subject, Cause: problem.Error()})
			}
			if !released {
				continue
			}
			if a, _ := l.Assignment(); len(a.Services) > 0 { // runWorkloads reports a damaged assignment,
				repairs.Go(func() { _ = env.repair(ctx, l.Group) }) // and tries again
			}
		}
		report(found...)
	}
	return nil
}

// runSchedules starts the cluster's backups, and reports the jobs and backups that have failed, or have not run.
func runSchedules(ctx context.Context, env *Env) error {
	var backups sync.WaitGroup
	defer backups.Wait()
	monitor := runs.Monitor{Root: string(env.Root), Store: env.Store}
	monitor.Start = func(group string) {
		// The monitor reports a run that does not happen.
		backups.Go(func() {
			_ = helpercall.RunInherited(ctx, projectdir.Local{Root: monitor.Root, Group: group}, os.Stderr)
		})
	}
	monitor.HasProcess = func(group string) bool {
		return follower.IsLocked(projectdir.Local{Root: monitor.Root, Group: group}, runs.ScheduleLock)
	}
	pause := func() time.Duration {
		if monitor.HasQueue() {
			return queueInterval
		}
		return workloadInterval
	}
	report := env.reporter()
	report(notYetSeen("jobs and backups", finding.Job, finding.Backup))
	for isAlive := true; isAlive; isAlive = cadence.Wait(ctx, pause()) {
		if rehearsal.IsOn(monitor.Root) { // nothing is due
			report()
			continue
		}
		report(finding.Limit(monitor.Findings(ctx, time.Now()), "jobs and backups", "%d more have a problem")...)
	}
	return nil
}
