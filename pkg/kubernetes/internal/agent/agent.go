// Package agent runs on every node of a Kubernetes cluster, as corebox-kubernetes.service. It gathers
// facts, runs the steps that package plan chooses, and reports. Pods do not depend on it.
package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/record"
)

const (
	busyInterval, idleInterval = 2 * time.Second, 10 * time.Second
	firstRetry, lastRetry      = 10 * time.Second, 5 * time.Minute

	storeTimeout = 30 * time.Second
	stepTimeout  = time.Hour
	leaseSeconds = 30

	problemFile = "/run/corebox-kubernetes/problem" // the group's health check reads it
)

// A setback is a step that has failed, and when to try it again.
type setback struct {
	plan.Failure
	retry time.Time
}

type agent struct {
	log     *logrus.Logger
	store   *clientv3.Client
	session *concurrency.Session

	setbacks   map[plan.Step]setback
	refusal    refusal // of the last request for the permit
	generation int     // of the spec that they are for
	published  plan.Report
	nodeGone   time.Time // since when the API has had no Node object; zero if it has one
	crashes    plan.Crashes
	// podsReported says that the API no longer has the status of an add-on's pod from a former boot.
	podsReported bool
}

// A round is one look at the node and the cluster.
type round struct {
	*agent
	cluster plan.Cluster
	self    plan.Member
	facts   plan.Facts
	network string // the CNI configuration that the node should have, if facts.NetworkStale
}

// Run works until ctx ends.
func Run(ctx context.Context, log *logrus.Logger) error {
	ctx = events.With(ctx, events.Event{Role: events.Cluster})
	a := &agent{log: log, setbacks: map[plan.Step]setback{}, crashes: plan.Crashes{}}
	for ctx.Err() == nil {
		access, err := local.FindRoot().FindAccess("")
		if err == nil {
			err = access.Use(ctx, func(store *clientv3.Client) error { return a.serve(ctx, store, access) })
		}
		if err != nil && ctx.Err() == nil {
			log.WithError(err).Warn("cannot follow the cluster")
			_ = os.WriteFile(problemFile, []byte(err.Error()+"\n"), 0o644) // the log has it
			clock.Sleep(ctx, idleInterval)
		}
	}
	return nil
}

// serve returns when the lease is lost, or when a promotion or demotion has changed the node's credentials.
func (a *agent) serve(ctx context.Context, store *clientv3.Client, access local.Access) error {
	call, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	lease, err := store.Grant(call, leaseSeconds)
	if err != nil {
		return fmt.Errorf("cannot get a lease: %w", err)
	}
	session, err := concurrency.NewSession(store, concurrency.WithLease(lease.ID), concurrency.WithTTL(5)) // the TTL bounds Close
	if err != nil {
		return fmt.Errorf("cannot keep a lease: %w", err)
	}
	defer func() { _ = session.Close() }() // otherwise the lease expires
	a.store, a.session, a.published = store, session, plan.Report{}
	for ctx.Err() == nil {
		interval, err := a.work(ctx)
		if err != nil {
			return err
		}
		clock.Sleep(ctx, interval)
		select {
		case <-session.Done():
			return errors.New("the lease has expired")
		default:
		}
		now, err := local.FindRoot().FindAccess("")
		if err != nil || now.Cert != access.Cert {
			return err
		}
	}
	return nil
}

// work runs at most one step, and returns how long to wait before the next.
func (a *agent) work(ctx context.Context) (time.Duration, error) {
	r, due, err := a.look(ctx)
	if err != nil {
		return 0, err
	}
	for _, step := range due {
		ran, err := a.attempt(ctx, r, step)
		if err != nil || ran {
			return 0, err
		}
	}
	if r.cluster.Done() {
		return idleInterval, nil
	}
	return busyInterval, nil
}

// look reports, and returns the steps that are due.
func (a *agent) look(ctx context.Context) (r *round, due []plan.Step, err error) {
	r, err = a.gather(ctx)
	if err != nil {
		return nil, nil, err
	}
	if r.self.Name == "" {
		return r, nil, remove(problemFile)
	}
	if a.generation != r.cluster.Spec.Generation { // the operator may have repaired something
		a.generation = r.cluster.Spec.Generation
		clear(a.setbacks)
	}
	decision := plan.Next(r.cluster, r.facts)
	kept := map[plan.Step]setback{}
	for _, step := range decision.Steps {
		s, failed := a.setbacks[step]
		if failed {
			kept[step], r.self.Failure = s, &s.Failure
		}
		if !time.Now().Before(s.retry) {
			due = append(due, step)
		}
	}
	if decision.Waiting == "" { // a step that waits for another node has not stopped failing
		a.setbacks = kept
	}
	due, waitsFor := a.refusal.postpone(due, time.Now())
	r.self.Waiting = cmp.Or(decision.Waiting, waitsFor)
	return r, due, r.publish(ctx)
}

// attempt runs a step, unless another node has the lock that it needs.
func (a *agent) attempt(ctx context.Context, r *round, step plan.Step) (ran bool, err error) {
	if step.Exclusive(r.self.Role) {
		call, cancel := context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		mutex := concurrency.NewMutex(a.session, record.Lock)
		err := mutex.TryLock(call)
		if errors.Is(err, concurrency.ErrLocked) {
			return false, nil
		}
		if err != nil {
			return false, fmt.Errorf("cannot take the control plane's lock: %w", err)
		}
		ran, err = a.runLocked(ctx, step)
		if err != nil {
			return ran, err // the end of the session releases the lock
		}
		call, cancel = context.WithTimeout(ctx, storeTimeout)
		defer cancel()
		return ran, mutex.Unlock(call)
	}
	return true, r.withPermit(ctx, step, r.run)
}

// runLocked decides again BEFORE the step, and reports AFTER it, so that the lock's holders see each other's work.
func (a *agent) runLocked(ctx context.Context, step plan.Step) (ran bool, err error) {
	r, due, err := a.look(ctx)
	if err != nil || !slices.Contains(due, step) {
		return false, err
	}
	if err := r.withPermit(ctx, step, r.run); err != nil {
		return true, err
	}
	_, _, err = a.look(ctx)
	return true, err
}

// run fails only if the store does. A step's own failure goes into the next report.
func (r *round) run(ctx context.Context, step plan.Step) error {
	r.self.Step = step
	if err := r.publish(ctx); err != nil {
		return err
	}
	log := r.log.WithField("step", step)
	log.Info("starting")
	bounded, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	err := r.steps()[step](bounded)
	if err == nil {
		log.Info("done")
		delete(r.setbacks, step)
		clock.Sleep(ctx, time.Second) // in case it is due again
		return nil
	}
	log.WithError(err).Error("failed")
	attempts := r.setbacks[step].Attempts + 1
	wait := min(firstRetry<<min(attempts-1, 10), lastRetry)
	r.setbacks[step] = setback{plan.Failure{Step: step, Error: err.Error(), Attempts: attempts}, time.Now().Add(wait)}
	return nil
}

func (r *round) steps() map[plan.Step]func(context.Context) error {
	return map[plan.Step]func(context.Context) error{
		plan.Download: r.download, plan.Pin: r.pin, plan.Pull: r.pull, plan.CheckRegistry: r.checkRegistry,
		plan.Create: r.create, plan.Join: r.join, plan.Adopt: r.adopt, plan.Leave: r.leave, plan.Reset: r.reset,
		plan.UpgradeCluster: r.upgradeCluster, plan.UpgradeControlPlane: r.upgradeNode, plan.UpgradeKubelet: r.upgradeKubelet,
		plan.WriteNetwork: r.writeNetwork, plan.Renew: r.renew, plan.Enroll: r.enroll, plan.Restart: r.restart,
		plan.Register: r.register, plan.LabelNode: r.labelNode,
		plan.IssueToken: r.issueToken, plan.RevokeToken: r.revokeToken,
		plan.ApplyAddons: r.applyAddons, plan.SpreadDNS: r.spreadDNS, plan.Approve: r.approve, plan.Forget: r.forget,
	}
}

// publish writes the report if it has changed, and tells the node's health check.
func (r *round) publish(ctx context.Context) error {
	problem := r.cluster.Problem(r.self)
	if err := os.WriteFile(problemFile, []byte(problem), 0o644); err != nil {
		return err
	}
	if reflect.DeepEqual(r.published, r.self.Report) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := record.Publish(ctx, r.store, r.self.Name, r.self.Report, r.session.Lease()); err != nil {
		return err
	}
	r.published = r.self.Report
	return nil
}

// await repeats a check until it passes, and otherwise returns its last error.
func await(ctx context.Context, limit time.Duration, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := check()
		if err == nil || ctx.Err() != nil {
			return err
		}
		clock.Sleep(ctx, busyInterval)
	}
}
