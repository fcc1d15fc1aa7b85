//go:build !client

package helper

import (
	"context"
	"encoding/json"
	"os"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/reconcile/inventory"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// takeInventory is the other side of helpercall.Inventory.
func (n node) takeInventory(ctx context.Context, _ []string) error {
	var request project.InventoryRequest
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return err
	}
	var reply project.InventoryReply
	err := n.deleteLeftovers(ctx, request)
	if err == nil {
		reply.Stored, err = inventory.List(ctx, n.docker.Client(), n.root, request)
	}
	if err != nil {
		reply.Failure = err.Error()
	}
	return json.NewEncoder(os.Stdout).Encode(reply)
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
