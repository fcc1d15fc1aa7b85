package agent

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	workloadInterval = 10 * time.Second
	// eventPause makes one comparison of a burst of events.
	eventPause = 500 * time.Millisecond
	// repairTimeout allows for pulling images.
	repairTimeout = 15 * time.Minute
)

// runWorkloads compares what should run with what does, after boxd's events and now and then. It
// repairs what is missing, and reports the rest.
func runWorkloads(ctx context.Context, env *Env) error {
	publish := env.reporter()
	publish(notYetSeen("workloads", finding.Workload, finding.Check, finding.Name, finding.OpenPort, finding.Isolation))
	watch := workload.NewWatch(workload.Node{Root: env.Root})
	if err := watch.EndStaleDrain(ctx); err != nil {
		return err
	}
	wake := make(chan struct{}, 1)
	changed := func() {
		tasks.Wake(wake)
	}
	var follower sync.WaitGroup
	defer follower.Wait()
	follower.Go(func() { watch.FollowEngine(ctx, changed) })
	w := workloads{publish: publish, watch: watch, repairer: &workload.Repairer{Repair: env.repair, Changed: changed}}
	w.exposures.Root = string(env.Root)
	defer w.repairer.Wait()
	for {
		pause := w.round(ctx)
		select {
		case <-ctx.Done():
		case <-wake:
		case <-env.turnEnds:
			w.unitsAt = time.Time{}
		case <-cadence.Next(pause):
			continue
		}
		if !clock.Sleep(ctx, eventPause) {
			return nil
		}
	}
}

type workloads struct {
	publish   func(...finding.Finding)
	watch     *workload.Watch
	repairer  *workload.Repairer
	exposures workload.Exposures

	units        []finding.Finding // about the dead units
	unitsErr     error
	unitsAt      time.Time
	failingSince time.Time
}

// round returns the longest time until the next round.
func (w *workloads) round(ctx context.Context) time.Duration {
	call, cancel := context.WithTimeout(ctx, 3*workloadInterval)
	defer cancel()
	now := time.Now()
	if now.Sub(w.unitsAt) >= workloadInterval-eventPause { // no event of boxd concerns them
		w.units, w.unitsErr = w.watch.DeadUnits(call, now)
		w.unitsAt = now
	}
	comparison, err := w.watch.Compare(call, now)
	waiting := w.repairer.Update(ctx, comparison.Incomplete(), now)
	dead := slices.Concat(comparison.Dead(), comparison.Indexes, w.units)
	for group, failure := range w.repairer.Failures() {
		dead = append(dead, workload.OfGroup(group, failure))
	}
	w.report(dead, comparison.Undecided(), slices.Concat(comparison.Names, comparison.Outcomes, w.exposures.Find()), errors.Join(w.unitsErr, err), now)
	awaitsTrial := len(comparison.OnTrial) > 0 && len(comparison.Findings) > 0 // no event says when it ends
	if waiting || awaitsTrial {
		return time.Second
	}
	return workloadInterval
}

func (w *workloads) report(dead, undecided, others []finding.Finding, err error, now time.Time) {
	if err == nil || w.failingSince.IsZero() {
		w.failingSince = now
	}
	if err != nil && now.Sub(w.failingSince) < 2*workloadInterval { // boxd may be restarting
		return
	}
	dead = finding.Limit(dead, "workloads", "%d more are dead")
	if err != nil {
		dead = append(dead, finding.Finding{Kind: "workloads", Cause: err.Error(), Hides: []finding.Scope{{Kind: finding.Workload}, {Kind: finding.Check}, {Kind: finding.Name}}})
	}
	dead = append(dead, others...)
	w.publish(append(dead, finding.Limit(undecided, "starts", "%d more are not known to work yet")...)...)
}

func (env *Env) repair(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	env.Log.WithField("group", name).Info("bringing back missing containers")
	v, err := follower.Repair(ctx, env.Root, project.Recreate, name, os.Stderr)
	if err == nil {
		err = v.Err()
	}
	return err
}
