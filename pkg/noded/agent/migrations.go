package agent

import (
	"context"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tasks"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// migrationInterval is between two looks at a migration that runs on. Each starts a helper process.
const migrationInterval = 10 * time.Second

// migrationReports puts a migration that has outlasted its turn into the node's status, so that the coordinator still waits for it.
type migrationReports struct {
	find    func(context.Context) string
	observe func(func(*registry.Observations))
	found   chan struct{}
	mu      sync.Mutex // keeps an older result from replacing a newer one
}

func newMigrationReports(find func(context.Context) string, observe func(func(*registry.Observations))) *migrationReports {
	return &migrationReports{find: find, observe: observe, found: make(chan struct{}, 1)}
}

func (m *migrationReports) look(ctx context.Context) (isRunning bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	service := m.find(ctx)
	m.observe(func(o *registry.Observations) { o.Migration = service })
	return service != ""
}

// around looks after a turn that has failed, BEFORE the follower reports its end.
func (m *migrationReports) around(machine follower.Machine) follower.Machine {
	return func(ctx context.Context, request follower.Request) (follower.Reply, error) {
		reply, err := machine(ctx, request)
		if request.Resume && request.Reason != "" && m.look(ctx) {
			tasks.Wake(m.found)
		}
		return reply, err
	}
}

func (m *migrationReports) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-m.found:
			for clock.Sleep(ctx, migrationInterval) && m.look(ctx) {
			}
		}
	}
}
