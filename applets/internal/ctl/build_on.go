package ctl

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// BuildOnFlag is read by onCluster.
func BuildOnFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "build-on", Usage: "build images with the engine of `NODE` instead of this host's; appctl deploy remembers it, and '' is this host"}
}

// WithLastBuilder runs the deploy of an application, inside OnCluster. It remembers --build-on, and supplies it next time.
func WithLastBuilder(ctx *ucli.Context, application string, action ucli.ActionFunc) error {
	cluster := SelectedCluster(ctx)
	last := cluster.Builder(application)
	if ctx.IsSet("build-on") && !ctx.Bool("dry-run") {
		if err := cluster.SetBuilder(application, ctx.String("build-on")); err != nil {
			return fmt.Errorf("cannot remember --build-on: %w", err)
		}
	}
	if ctx.IsSet("build-on") || last == "" {
		return action(ctx)
	}
	if _, err := FindAccess(ctx); err != nil {
		return err
	}
	if err := ctx.Set("build-on", last); err != nil {
		return err
	}
	hasEngine := false
	err := withEngineOf(ctx, last, func(ctx *ucli.Context) error {
		hasEngine = true
		return action(ctx)
	})
	if err != nil && !hasEngine {
		return fmt.Errorf("cannot build on %s, as the last deploy did: %w; choose another node with --build-on NODE, or this host with --build-on ''", last, err)
	}
	return err
}

// withEngineOf points this process and its children, which read Compose files, at a node's engine.
func withEngineOf(ctx *ucli.Context, name string, action ucli.ActionFunc) error {
	if _, err := FindAccess(ctx); err != nil {
		return err
	}
	access, err := OperatorAccess(ctx)
	if err != nil {
		return fmt.Errorf("cannot use --build-on: %w; without that option, this host's engine builds", err)
	}
	var node registry.Node
	err = CallStore(ctx, 20*time.Second, func(call context.Context, store *clientv3.Client) (err error) {
		node, _, err = registry.Get(call, store, name)
		return err
	})
	if err != nil {
		return err
	}
	socket, stop, err := contexts.ForwardEngine(ctx.Context, access, node)
	if err != nil {
		return err
	}
	defer stop()
	for _, variable := range []string{"DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH", "BUILDX_BUILDER"} {
		if err := os.Unsetenv(variable); err != nil {
			return err
		}
	}
	if err := os.Setenv("DOCKER_HOST", "unix://"+filepath.ToSlash(socket)); err != nil {
		return err
	}
	return action(ctx)
}
