package catalog

import (
	"context"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/clock"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// RunJob runs a service that has a schedule now, on the node that has its lock, and passes its output to Say.
func (t Transfers) RunJob(ctx context.Context, group, name string) error {
	p, err := t.inEffect(ctx, group)
	if err != nil {
		return err
	}
	if at := p.index(name); at < 0 || p.parts[at].Tasks().Job == nil {
		return fmt.Errorf("group %s has no service %q with x-corebox.schedule", group, name)
	}
	const attempts = 15 // while the lock is on its way to a node
	for range attempts {
		for _, node := range t.NodesFor(p.draft.Selector, p.entry(name).Placement) {
			if t.Live[node].Compose < project.Guarding {
				continue
			}
			reply, err := t.callOnce(ctx, group, node, transfer.Request{Verb: transfer.RunJob, Service: name})
			if err != nil {
				return fmt.Errorf("the job %s has failed: %w", name, err)
			}
			if !reply.IsStandby {
				return nil
			}
		}
		clock.Sleep(ctx, time.Second)
	}
	return fmt.Errorf("no node of release 0.6.0 or later has the lock of the job %s; see 'nodectl locks'", name)
}
