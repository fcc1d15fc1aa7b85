//go:build !client

package registrar

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// presence is the part of a monitor that says whether its service belongs in the store.
type presence struct {
	published bool
	stopping  bool // its container is about to stop
	diverted  bool // for a moment; see Divert
}

// isWithdrawn reports whether a service is to get no clients even while it is healthy.
func (r *Registrar) isWithdrawn(m *monitor) bool {
	return m.stopping || m.diverted || r.hold.Covers(m.definition.ID)
}

// held reports whether a service stays out of the store even while it is healthy.
func (r *Registrar) held(m *monitor) bool { return r.mayBeDrained || r.isWithdrawn(m) }

// Serving returns the healthy services that listen on all IPv4 addresses and are not withdrawn. It needs no store.
func (r *Registrar) Serving() (all []service.Instance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.monitors {
		if m.health.Passing && !r.isWithdrawn(m) && slices.Contains(m.definition.Addresses, netip.IPv4Unspecified()) {
			all = append(all, m.instance)
		}
	}
	return all
}

// publish makes the store follow a service's health and the holds. The caller has the lock.
func (r *Registrar) publish(m *monitor) {
	declared := r.monitors[m.definition.ID] == m
	wanted := m.health.Passing && !r.held(m)
	if !declared || wanted == m.published {
		return
	}
	m.published = wanted
	if wanted {
		r.Publisher.Add(m.instance)
	} else {
		r.Publisher.Remove(m.instance)
	}
	r.Changed()
}

// Hold replaces the set of services that stay out of the store. Their checks go on. mayBeDrained says that
// the operator's order has not been read, which keeps all out of the store, but withdraws none.
func (r *Registrar) Hold(scope drainer.Scope, mayBeDrained bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hold, r.mayBeDrained = scope, mayBeDrained
	for _, m := range r.monitors {
		r.publish(m)
	}
}

// Stopping holds the services of a container. Its next start declares them anew.
func (r *Registrar) Stopping(container string) {
	r.change(container, func(m *monitor) { m.stopping = true })
}

// change edits the monitors of a container, and publishes the result.
func (r *Registrar) change(container string, edit func(*monitor)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.monitors {
		if m.definition.Container.ID == container {
			edit(m)
			r.publish(m)
		}
	}
}

// Divert holds the services of a container for some time.
func (r *Registrar) Divert(container string, d time.Duration) {
	r.change(container, func(m *monitor) { m.diverted = true })
	time.AfterFunc(d, func() { r.change(container, func(m *monitor) { m.diverted = false }) })
}

// An Expectation says that a service has to be in the store, or must not be.
type Expectation struct {
	Instance  service.Instance
	Container string // its ID, if it is a container's service
	Present   bool
	Drain     time.Duration // how long its clients need to notice a withdrawal
	Withdrawn time.Time     // when it left the store, which may be long after the decision
}

// Expectations returns one for each service that is published or held.
func (r *Registrar) Expectations() []Expectation {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []Expectation
	for _, m := range r.monitors {
		if m.published || r.held(m) {
			all = append(all, Expectation{m.instance, m.definition.Container.ID, m.published, m.definition.Drain, r.Publisher.lastListed(m.instance)})
		}
	}
	return all
}

// CheckSiblings checks now the unpublished instances that other containers have of a container's services. It returns
// those containers.
func (r *Registrar) CheckSiblings(ctx context.Context, container string) (others []string) {
	r.mu.Lock()
	names := map[string]bool{}
	for _, m := range r.monitors {
		if m.definition.Container.ID == container {
			names[m.definition.Name] = true
		}
	}
	var due []*monitor
	for _, m := range r.monitors {
		id := m.definition.Container.ID
		if names[m.definition.Name] && id != "" && id != container && !m.published {
			due, others = append(due, m), append(others, id)
		}
	}
	r.mu.Unlock()
	for _, m := range due {
		r.checkOnce(ctx, m)
	}
	return others
}
