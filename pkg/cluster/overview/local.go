//go:build !client

package overview

import (
	"context"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/aging"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/internal/cluster/finding"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// LocalWarnings returns those that a node can find without noded and the store.
func LocalWarnings(ctx context.Context, root local.Root) []Problem {
	status, _ := control.Client{Socket: root.Path(control.Socket)}.Status(ctx) // updated may be off
	all := append(aging.Warnings(root, time.Now()), finding.FromWarnings(status.Problems, "")...)
	for i := range all {
		all[i].Node = "this node"
	}
	return list(all)
}
