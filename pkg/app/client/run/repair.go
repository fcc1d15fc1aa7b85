package run

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

const (
	// lockPatience is how long a lock may be on its way between nodes.
	lockPatience = 30 * time.Second
	// revertPatience is how long a command waits to see the services work again after a revert.
	revertPatience = 30 * time.Second
)

// Repair has the nodes that are online start what does not run, and fails unless all of it then does.
func (r Runner) Repair(ctx context.Context, name string) error {
	return r.repair(ctx, name, rollout.MaxTimeout, nil)
}

// repairAfterRollout leaves the verdict to the judge if the plan excuses a service, because a node only says whether ALL of
// its services work. The judge then warns of the excused services, and waits for the others.
func (j job) repairAfterRollout(ctx context.Context, now *records.Cache) error {
	if len(j.plan.Excused) == 0 {
		return j.repair(ctx, j.name, rollout.MaxTimeout, now)
	}
	_ = j.repair(ctx, j.name, recoveryPatience, now) // the judge names what does not work
	return ctx.Err()
}

// repair waits for the services no longer than limit, or the rollout's timeout. now is nil, unless the caller has
// been watching the store until this moment.
func (r Runner) repair(ctx context.Context, name string, limit time.Duration, now *records.Cache) (err error) {
	for began := time.Now(); ; now = nil {
		if now == nil {
			now, err = records.Load(ctx, r.Status.Store, false)
		}
		if err != nil {
			return err
		}
		failures, idle := r.repairOnce(ctx, name, limit, now)
		if len(failures) == 0 && len(idle) > 0 && time.Since(began) < lockPatience {
			if !clock.Sleep(ctx, time.Second) {
				return ctx.Err()
			}
			continue
		}
		for _, lock := range idle {
			failures = append(failures, fmt.Errorf("no node runs the services of the lock %s; see 'nodectl locks'", lock))
		}
		if len(failures) == 0 {
			return nil
		}
		lines := lists.Map(failures, error.Error)
		return errcode.Of(failures[0]).Mark(plan.Listing("not all of "+r.groups().Words.Subject(name)+" runs", slices.Sorted(slices.Values(lines))))
	}
}

// repairOnce also returns the locks whose services run nowhere.
func (r Runner) repairOnce(ctx context.Context, name string, limit time.Duration, now *records.Cache) (failures []error, idle []string) {
	status := now.State().Status(name)
	if len(status.Target.Services) == 0 {
		return nil, nil
	}
	var nodes []registry.Node
	for _, m := range status.Members {
		_, isUp := now.Live[m.Node]
		if isUp && m.Standing == rollout.Current {
			nodes = append(nodes, now.Nodes[m.Node])
		}
	}
	timeout := min(status.Target.Timeout, limit)
	if status.Halted() { // the command fails in any case
		timeout = min(timeout, revertPatience)
	}
	runs, allAsked := map[string]bool{}, true
	for _, response := range nodeapi.Repair.Ask(ctx, r.Status.Nodes, nodes, timeout, nodeapi.Group{Name: name}) {
		if response.Err != nil { // the judge goes by what that node has told the store
			allAsked = false
			r.warnf("%s: cannot ask whether its services run: %v", response.Node, response.Err)
		}
		for _, v := range response.Values {
			if v.Problem != "" {
				failures = append(failures, fmt.Errorf("%s: %w", response.Node, v.Err()))
			}
			for _, note := range v.Notes {
				r.warnf("%s: %s", response.Node, note)
			}
			for lock, here := range v.Locks {
				runs[lock] = runs[lock] || here
			}
		}
	}
	for lock, somewhere := range runs {
		if !somewhere && allAsked {
			idle = append(idle, lock)
		}
	}
	return failures, idle
}

// removeImages follows a deletion. A node on which no revision has succeeded gets no turn for that, and has kept its
// images for the next attempt.
func (r Runner) removeImages(ctx context.Context, name string) {
	for _, response := range nodeapi.Repair.Ask(ctx, r.Status.Nodes, r.groups().FormerNodes(name), revertPatience, nodeapi.Group{Name: name}) {
		if response.Err != nil {
			r.warnf("%s: cannot remove the group's images: %v", response.Node, response.Err)
		}
	}
}

// restart restarts a service on one node after the other. Each node's executor refuses while a migration or a copy is in the way.
func (j job) restart(ctx context.Context, service string, names []string) error {
	snapshot, err := records.Snapshot(ctx, j.Status.Store, false, keyspace.Stale())
	if err != nil {
		return err
	}
	status, err := statusOf(ctx, snapshot, j.name)
	if err != nil {
		return err
	}
	entries, _, err := registry.List(ctx, snapshot)
	if err != nil {
		return err
	}
	var nodes []registry.Node
	for _, e := range entries {
		if slices.Contains(names, e.Name) {
			nodes = append(nodes, e.Node)
		}
	}
	restart := nodeapi.Restart{Name: j.name + "/" + service, Timeout: j.Intent.Timeout, Say: j.Say, Warn: j.Warn}
	restart.Settle = &status.Target.Settle
	earlier, hasLater := sharingTheWatch(j.plan.Steps, service, names)
	if hasLater {
		restart.Settle, earlier = new(time.Duration(0)), nil
	}
	restart.Earlier = lists.Map(earlier, func(other string) string { return j.name + "/" + other })
	return restart.Run(ctx, j.Status.Nodes, nodes)
}

// sharingTheWatch finds the other restarts of services that run only on the same node. The last of them watches all, so that
// they wait once. A service on several nodes is watched on each, because a failure has to spare the other nodes.
func sharingTheWatch(steps []plan.Step, service string, nodes []string) (earlier []string, hasLater bool) {
	if len(nodes) != 1 {
		return nil, false
	}
	var all []string
	for _, s := range steps {
		if s.Action == plan.RestartOn && slices.Equal(s.Nodes, nodes) {
			all = append(all, s.Services[0])
		}
	}
	at := slices.Index(all, service)
	return all[:at], at < len(all)-1
}

// RunJob runs a service that has a schedule now, on the node that has its lock, and passes its output to Say.
func (r Runner) RunJob(ctx context.Context, group, name string, nodes []string) error {
	const attempts = 15 // while the lock is on its way to a node
	for range attempts {
		for _, node := range nodes {
			if _, isUp := r.groups().Live[node]; !isUp {
				continue
			}
			reply, err := r.call(ctx, group, node, transfer.Request{Verb: transfer.RunJob, Service: name})
			if err != nil {
				return fmt.Errorf("the job %s has failed: %w", name, err)
			}
			if !reply.IsStandby {
				r.sayf("%s: the job %s has succeeded", group, name)
				return nil
			}
		}
		clock.Sleep(ctx, time.Second)
	}
	return fmt.Errorf("no node has the lock of the job %s; see 'nodectl locks'", name)
}
