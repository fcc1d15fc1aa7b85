//go:build !client

package helper

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// takeInventory is the other side of helpercall.Inventory.
func (n node) takeInventory(ctx context.Context, request project.InventoryRequest) (reply project.InventoryReply) {
	err := n.deleteLeftovers(ctx, request)
	if err == nil {
		reply.Stored, err = inventory.List(ctx, n.docker.Client(), n.root, request)
	}
	if err != nil {
		reply.Failure = err.Error()
	}
	return reply
}

func (n node) deleteLeftovers(ctx context.Context, request project.InventoryRequest) error {
	if len(request.Delete) == 0 {
		return nil
	}
	e := n.engine(request.Group)
	unlockData, err := operation.Node{Root: n.root, Docker: n.docker}.LockData(ctx, e.Local)
	if err != nil {
		return err
	}
	defer unlockData()
	unlock, err := e.Lock(ctx, project.TurnLock)
	if err != nil {
		return err
	}
	defer unlock()
	return inventory.Delete(ctx, n.docker.Client(), e.Local, request.Delete)
}
