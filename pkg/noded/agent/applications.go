package agent

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/node/ingress"
)

// runHTTPS configures the proxy, if the node has it.
func runHTTPS(ctx context.Context, env *Env) error {
	return ingress.Run(ctx, ingress.Config{Root: env.Root, Node: env.Name, Store: env.Store, Report: env.reporter(), Visitor: env.visitor, Own: env.serving})
}
