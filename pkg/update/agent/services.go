package agent

import (
	"context"
	"fmt"

	"github.com/corebox-os/corebox/pkg/base/drainer"
)

func (a *agent) noded() drainer.Client { return drainer.Client{Root: a.Root} }

// withdrawServices takes the node's services out of the cluster's DNS and templates until
// restoreServices, which is after the health gate. A cluster without a quorum must still be able
// to take an update, so a failure holds nothing up.
func (a *agent) withdrawServices(ctx context.Context) {
	if err := a.noded().DrainRedundant(ctx, drainer.Update); err != nil {
		a.Log.WithError(err).Warn("cannot withdraw this node's services before the reboot")
	}
}

// restoreServices returns when the healthy services are registered, so that the node keeps the
// reboot lock until it takes requests again.
func (a *agent) restoreServices(ctx context.Context) error {
	if _, held := a.noded().Held(drainer.Update); !held {
		return nil
	}
	_, _ = a.noded().Check(ctx) // a hook may just have started one; otherwise its next check finds it
	if err := a.noded().Undrain(ctx, drainer.Update); err != nil {
		return fmt.Errorf("cannot register this node's services again: %w", err)
	}
	return nil
}

// endForgottenDrain registers the services if the record knows nothing of their withdrawal. The
// record was damaged then.
func (a *agent) endForgottenDrain(ctx context.Context) {
	if a.ReadOnly || a.record.Drained || a.record.Resume != nil {
		return
	}
	if err := a.noded().Undrain(ctx, drainer.Update); err != nil {
		a.Log.WithError(err).Warn("cannot register this node's services again")
	}
}
