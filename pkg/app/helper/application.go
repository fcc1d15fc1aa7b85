//go:build !client

// Package helper is the helper process, the only code that links Compose. On the workstation it reads a project for
// appctl and `nodectl group set`. On a node it runs projects and their backups, for noded and for timers. Its callers start
// it through package project, so that they need not initialise Compose. The client for macOS and Windows reads projects
// in its own process; see Link. Package apps stores and rolls out what was read.
package helper

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/composefile"
	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/app/reconcile/observe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/git/checkout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
)

// briefGCPercent is for the verbs of a deploy, which keep a few MiB and make much garbage.
const briefGCPercent = 300

// IsCall reports whether box has the arguments that nodectl and the node's units call Command with.
func IsCall(args []string) bool {
	helper := helpercall.HelperArgs()
	return len(args) > len(helper) && slices.Equal(args[:len(helper)], helper)
}

// Command returns the hidden command of box that reads and runs the projects.
func Command(docker command.Cli) *cobra.Command {
	node := node{root: string(local.FindRoot()), docker: docker}
	verbs := &cobra.Command{Use: "compose"}
	add := func(name string, args cobra.PositionalArgs, run func(context.Context, []string) error) {
		verbs.AddCommand(&cobra.Command{Use: name, Args: args, RunE: func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), args) }})
	}
	add("load", cobra.NoArgs, func(ctx context.Context, _ []string) error { return load(ctx, docker) })
	add(remote.Verb, cobra.NoArgs, withJSON(checkout.Serve))
	add("boot", cobra.NoArgs, func(ctx context.Context, _ []string) error { return node.boot(ctx) })
	add("foresee", cobra.NoArgs, func(ctx context.Context, _ []string) error { return foresee(ctx, node) })
	add(backend.OneOffVerb, cobra.NoArgs, withJSON(func(ctx context.Context, o backend.OneOff) project.Verdict {
		return node.verdict(o.Group, node.createOneOff(ctx, o))
	}))
	add(project.RestartVerb, cobra.NoArgs, withJSON(func(ctx context.Context, r project.Restart) project.Verdict {
		return node.verdict(r.Group, node.restart(ctx, r))
	}))
	add(helpercall.MigrationVerb, cobra.NoArgs, func(ctx context.Context, _ []string) error {
		return json.NewEncoder(os.Stdout).Encode(node.findMigration(ctx))
	})
	add(project.InventoryVerb, cobra.NoArgs, withJSON(node.takeInventory))
	add("start", cobra.ExactArgs(2), func(ctx context.Context, args []string) error { return node.startStandby(ctx, args[0], args[1]) })
	add(project.SessionVerb, cobra.MinimumNArgs(1), node.serveSession)
	addDataVerbs(add, operation.Node{Root: node.root, Docker: docker})
	group := &cobra.Command{Use: "group", Hidden: true}
	group.AddCommand(verbs)
	return group
}

// serveSession is the other side of helpercall.Session.
func (n node) serveSession(ctx context.Context, groups []string) error {
	debug.SetGCPercent(briefGCPercent)
	const ordersFD = 3
	syscall.CloseOnExec(ordersFD)
	orders := json.NewDecoder(os.NewFile(ordersFD, "orders"))
	for ctx.Err() == nil && orders.More() {
		var order project.Order
		if err := orders.Decode(&order); err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, order.Limit)
		verdict := n.run(limited, order.Verb, groups)
		cancel()
		if err := json.NewEncoder(os.Stdout).Encode(verdict); err != nil {
			return err
		}
	}
	return nil
}

// load is the other side of helpercall.Load.
func load(ctx context.Context, docker command.Cli) error {
	var request project.LoadRequest
	if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
		return err
	}
	const spoolFD, lifelineFD = 3, 4
	syscall.CloseOnExec(spoolFD)
	syscall.CloseOnExec(lifelineFD)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go exitWithCaller(os.NewFile(lifelineFD, "lifeline"), cancel)
	response := json.NewEncoder(os.Stdout)
	os.Stdout = os.Stderr // where a build prints its progress
	return response.Encode(composefile.Load(ctx, docker, request, os.NewFile(spoolFD, "spool")))
}

// exitWithCaller ends the process when a pipe ends that only its caller holds open. Compose's parser heeds no context, so
// cancel gets only a moment to stop a build or a child process.
func exitWithCaller(lifeline io.Reader, cancel func()) {
	_, _ = io.Copy(io.Discard, lifeline) // nothing is written to it
	cancel()
	time.Sleep(500 * time.Millisecond)
	os.Exit(1)
}

// withJSON makes a verb that decodes its request from the standard input, and encodes its reply to the standard output.
func withJSON[Request, Reply any](handle func(context.Context, Request) Reply) func(context.Context, []string) error {
	return func(ctx context.Context, _ []string) error {
		var request Request
		if err := json.NewDecoder(os.Stdin).Decode(&request); err != nil {
			return err
		}
		return json.NewEncoder(os.Stdout).Encode(handle(ctx, request))
	}
}

// verdict describes how a request about a group has ended.
func (n node) verdict(group string, err error) project.Verdict {
	if err == nil {
		return project.Verdict{}
	}
	return project.Verdict{Problem: observe.Redact(projectdir.Local{Root: n.root, Group: group}, err.Error()), Cause: errcode.CauseOf(err)}
}

// foresee is the other side of helpercall.Foresee.
func foresee(ctx context.Context, node node) error {
	debug.SetGCPercent(briefGCPercent)
	var outline project.Outline
	if err := json.NewDecoder(os.Stdin).Decode(&outline); err != nil {
		return err
	}
	problems, err := node.preview(ctx, outline)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(problems)
}
