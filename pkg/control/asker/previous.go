package asker

import (
	"context"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// hasPreviousCoordinator reports whether the coordinator runs the previous release, which responds to no request.
func (a *Asker) hasPreviousCoordinator(ctx context.Context) bool {
	node, err := keys.Coordinator.Get(ctx, a.Store)
	if err != nil || node == "" {
		return false
	}
	status, err := registry.Live.At(node).Read(ctx, a.Store)
	return err == nil && status.Exists() && status.Value.Compose < project.OwnAbility
}
