//go:build !client

package registrar

import (
	"context"
	"errors"
	"maps"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	// startGrace is how long a new service may fail before that is the node's problem.
	startGrace = 5 * time.Second
	// rewordEvery limits writes to the store: an error may differ each time, in a port number.
	rewordEvery    = time.Minute
	parallelChecks = 16
)

// trouble is the part of a monitor that the node's status shows.
type trouble struct {
	declared  time.Time
	hasPassed bool
	failure   string // empty unless the service counts as failing
	worded    time.Time
}

// noteTrouble takes the error of a check AFTER the monitor has its new health.
func (r *Registrar) noteTrouble(m *monitor, err error) {
	m.hasPassed = m.hasPassed || m.health.Passing
	starting := !m.hasPassed && time.Since(m.declared) < startGrace
	process := m.definition.Process
	failure := m.failure
	switch {
	case m.health.Passing, m.stopping, starting:
		failure = ""
	case process.PID != 0 && !probe.Running(process): // the service has ended with it
		failure = ""
	case errors.Is(err, probe.ErrUnknown):
	case failure == "" || time.Since(m.worded) > rewordEvery:
		failure, m.worded = withoutOutput(m.definition, err).Error(), time.Now()
	}
	if failure != "" && m.failure == "" && !m.hasPassed { // after a revert, only the log has the output
		r.Log.WithFields(logrus.Fields{"service": m.instance.Service, "id": m.instance.ID, "error": m.problem}).Warn("service has not become healthy")
	}
	if failure != m.failure {
		m.failure = failure
		r.Changed()
	}
}

// withoutOutput drops what a command printed: it may hold a secret, and every role reads a node's
// status, and the reason why a rollout or an update has failed.
func withoutOutput(d service.Definition, err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit
	}
	if inner := errors.Unwrap(err); inner != nil && d.Check.Kind == service.CheckExec {
		return inner
	}
	return err
}

// A Verdict is a service with the reason why it is unhealthy, or "".
type Verdict struct {
	service.Definition
	Instance  service.Instance // what is registered while it is healthy
	Problem   string
	HasPassed bool // ever; only Failing sets it
}

// Failing returns the unhealthy services, except those that are starting or stopping.
func (r *Registrar) Failing() []Verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	var failing []Verdict
	for _, m := range r.monitors {
		if m.failure != "" {
			failing = append(failing, Verdict{m.definition, m.instance, m.failure, m.hasPassed})
		}
	}
	return failing
}

// Passing returns the healthy services.
func (r *Registrar) Passing() []Verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	var passing []Verdict
	for _, m := range r.monitors {
		if m.health.Passing {
			passing = append(passing, Verdict{Definition: m.definition, Instance: m.instance})
		}
	}
	return passing
}

// CheckNow runs every check once, and returns the results sorted by ID.
func (r *Registrar) CheckNow(ctx context.Context) []Verdict {
	r.mu.Lock()
	monitors := maps.Clone(r.monitors)
	r.mu.Unlock()
	verdicts := make([]Verdict, len(monitors))
	slots := make(chan struct{}, parallelChecks)
	var checks sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(monitors)) {
		slots <- struct{}{}
		checks.Go(func() {
			verdicts[i] = r.checkOnce(ctx, monitors[id])
			<-slots
		})
	}
	checks.Wait()
	return verdicts
}

// checkOnce does not count a failure towards FAILURES, which assumes the service's own interval.
func (r *Registrar) checkOnce(ctx context.Context, m *monitor) Verdict {
	err := r.check(ctx, m)
	r.mu.Lock()
	passing, held := m.health.Passing, r.held(m)
	v := Verdict{Definition: m.definition, Instance: m.instance}
	r.mu.Unlock()
	unknown := errors.Is(err, probe.ErrUnknown)
	switch {
	case err == nil:
		r.record(ctx, m, nil)
		return v
	case unknown && passing:
		return v
	case held && !unknown: // or the end of the hold would publish it
		r.record(ctx, m, probe.Down(withoutOutput(m.definition, err).Error()))
	}
	v.Problem = withoutOutput(m.definition, err).Error()
	return v
}
