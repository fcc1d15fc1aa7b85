//go:build !client

package overview

import (
	"context"
	"maps"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/internal/aging"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// LocalWarnings returns those that a node can find without noded and the store.
func LocalWarnings(ctx context.Context, root local.Root) []Problem {
	texts := aging.Warnings(root, time.Now())
	status, _ := control.Client{Socket: root.Path(control.Socket)}.Status(ctx) // updated may be off
	maps.Copy(texts, status.Problems)
	return locate(warningsOf("this node", texts))
}
