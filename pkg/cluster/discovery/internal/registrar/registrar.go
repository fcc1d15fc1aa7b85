//go:build !client

// Package registrar checks this node's services, and keeps the healthy ones in the store under
// a lease.
package registrar

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// MaxServices is how many services a node checks.
const MaxServices = 1024

// A Registrar runs the checks. Set its fields before the first call.
type Registrar struct {
	Node      string
	Address   netip.Addr
	Second    func() netip.Addr // of the other family, or the zero value; may be nil
	Engine    probe.Engine
	Publisher *Publisher
	Log       *logrus.Entry
	Changed   func() // States has changed; must not block
	// Redact takes the node's secrets out of a check's error, for the log and for States.
	Redact func(string) string

	mu       sync.Mutex
	monitors map[string]*monitor // by ID
	running  sync.WaitGroup

	hold         drainer.Scope
	mayBeDrained bool
}

type monitor struct {
	source     string
	definition service.Definition
	instance   service.Instance
	stop       context.CancelFunc
	recheck    chan struct{}
	health     service.Health
	problem    string
	presence
	trouble
}

// Set replaces the services of one source, whose checks run until ctx ends. It returns why
// some are left out, by ID. A container's own check is read again at once.
func (r *Registrar) Set(ctx context.Context, source string, definitions []service.Definition) map[string]error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.monitors == nil {
		r.monitors = map[string]*monitor{}
	}
	r.followRenames(ctx, source, definitions)
	wanted := map[string]service.Definition{}
	for _, d := range definitions {
		wanted[d.ID] = d
	}
	for id, m := range r.monitors {
		if m.source == source && !reflect.DeepEqual(wanted[id], m.definition) {
			m.stop()
			r.Publisher.Remove(m.instance)
			delete(r.monitors, id)
			r.Changed()
		}
	}
	refused := map[string]error{}
	for _, d := range definitions {
		if m := r.monitors[d.ID]; m == nil {
			if err := r.start(ctx, source, d); err != nil {
				refused[d.ID] = err
			}
		} else if d.Check.Kind == service.CheckContainer {
			tasks.Wake(m.recheck)
		}
	}
	return refused
}

func (r *Registrar) start(ctx context.Context, source string, d service.Definition) error {
	if len(r.monitors) >= MaxServices {
		return fmt.Errorf("a node can have %d services", MaxServices)
	}
	instance, err := d.Instance(r.Node, r.own())
	if err != nil && len(instance.Addresses) > 0 { // otherwise its check fails until the node has one
		return err
	}
	m := &monitor{source: source, definition: d, instance: instance, recheck: make(chan struct{}, 1), problem: "not checked yet"}
	m.declared = time.Now()
	ctx, m.stop = context.WithCancel(ctx)
	r.monitors[d.ID] = m
	r.running.Go(func() { r.watch(ctx, m) })
	r.Changed()
	return nil
}

// watch checks a new service often, so that it is registered soon after it is ready.
func (r *Registrar) watch(ctx context.Context, m *monitor) {
	began, starting := time.Now(), true
	for {
		err := r.check(ctx, m)
		r.record(ctx, m, err)
		pause := m.definition.Check.Interval
		starting = starting && err != nil
		if starting {
			pause = min(pause, 20*time.Millisecond+time.Since(began)/2)
		}
		startsProgram := m.definition.Check.Kind == service.CheckExec || m.definition.Unit != ""
		if err == nil && !startsProgram { // the cheap checks share their moments; the failures that count stay an interval apart
			pause = cadence.Until(pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-m.recheck:
		case <-time.After(pause):
		}
	}
}

func (r *Registrar) record(ctx context.Context, m *monitor, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return // Set has removed it, or noded is stopping
	}
	health, problem := m.health, ""
	if err != nil {
		problem = r.Redact(err.Error())
	}
	if _, down := errors.AsType[probe.Down](err); down {
		health = service.Health{}
	} else if !errors.Is(err, probe.ErrUnknown) {
		health = health.After(err == nil, m.definition.Check.Failures)
	}
	switch log := r.Log.WithFields(logrus.Fields{"service": m.instance.Service, "id": m.instance.ID}); {
	case health.Passing == m.health.Passing:
	case health.Passing:
		log.Info("service is healthy")
	default:
		log.WithField("error", problem).Warn("service is unhealthy")
	}
	if health.Passing != m.health.Passing || problem != m.problem {
		r.Changed()
	}
	m.health, m.problem = health, problem
	r.publish(m)
	r.noteTrouble(m, err)
}

// States returns the declared services, sorted by name and ID.
func (r *Registrar) States() []State {
	r.mu.Lock()
	defer r.mu.Unlock()
	monitors := slices.SortedFunc(maps.Values(r.monitors), func(a, b *monitor) int { return service.Compare(a.instance, b.instance) })
	states := []State{}
	for _, m := range monitors {
		d := m.definition
		states = append(states, State{ID: d.ID, Name: d.Name, Port: d.Port, Unit: d.Unit, Check: d.Check.Kind, Passing: m.health.Passing, Problem: m.problem, Drained: r.held(m)})
	}
	return states
}

// Wait returns when every check has stopped. Call it AFTER the last Set.
func (r *Registrar) Wait() { r.running.Wait() }
