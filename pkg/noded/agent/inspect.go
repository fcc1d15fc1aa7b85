package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/node/workload"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/noded/internal/inspect"
)

// runInspect shows the node's logs and containers to operators.
func runInspect(ctx context.Context, env *Env) error {
	listener, err := net.Listen("tcp", fmt.Sprintf(":%d", layout.InspectPort))
	if errors.Is(err, syscall.EADDRINUSE) { // a program of the node's owner, which is no fault
		env.Log.WithError(err).Warn("not serving nodectl logs and nodectl ps")
		<-ctx.Done()
	}
	if err != nil {
		return err
	}
	server := inspectServer(env)
	defer start(ctx, server.Meter.Run)()
	return server.Serve(ctx, listener)
}

func inspectServer(env *Env) inspect.Server {
	repair := func(ctx context.Context, name string) (project.Verdict, error) {
		return follower.Repair(ctx, env.Root, project.Repair, name, os.Stderr)
	}
	reapply := func(ctx context.Context, group string) error {
		return follower.Reapply(ctx, env.Store, env.Name, group)
	}
	var orderUpgrade func(context.Context, upgrades.Request, upgrades.Caller) (upgrades.Orders, error)
	if node, _ := env.Node(); node.Replica {
		orderUpgrade = upgraderOf(env).Order
	}
	isReplica := func(node string) bool { return env.state.current().Replicas[node].IsValid() }
	return inspect.Server{
		Root: env.Root, Certificate: env.Access.Certificate, Trust: env.trust, Log: env.Log, Node: env.Name, Record: env.outbox.Add,
		OrderUpgrade: orderUpgrade, IsReplica: isReplica,
		Repair: repair, Reapply: reapply, Visit: env.visitor.Visit, Relay: relayServer(env), Meter: &workload.Meter{Node: workload.Node{Root: env.Root}},
	}
}
