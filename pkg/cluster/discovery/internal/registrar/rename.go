//go:build !client

package registrar

import (
	"context"

	"github.com/corebox-os/corebox/pkg/model/service"
)

// followRenames declares the services of a renamed container with the health that they had, BEFORE
// their old IDs are removed. A deploy renames a service's only instance, which must stay in DNS.
// The caller has the lock.
func (r *Registrar) followRenames(ctx context.Context, source string, definitions []service.Definition) {
	for _, d := range definitions {
		if r.monitors[d.ID] != nil || d.Container.ID == "" {
			continue
		}
		old := r.monitorLike(d)
		if old == nil || r.start(ctx, source, d) != nil { // Set tries again, and reports it
			continue
		}
		m := r.monitors[d.ID]
		m.health, m.problem, m.stopping = old.health, old.problem, old.stopping
		r.publish(m)
	}
}

func (r *Registrar) monitorLike(d service.Definition) *monitor {
	for _, m := range r.monitors {
		if old := m.definition; old.Container == d.Container && old.Port == d.Port && old.Protocol == d.Protocol {
			return m
		}
	}
	return nil
}
