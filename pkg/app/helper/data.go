//go:build !client

package helper

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/corebox-os/corebox/pkg/app/backup/cp"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/save"
	"github.com/corebox-os/corebox/pkg/app/backup/schedule"
	"github.com/corebox-os/corebox/pkg/app/backup/session"
	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/app/console/backend"
	"github.com/corebox-os/corebox/pkg/app/oldsite"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// addDataVerbs adds the verbs that move, back up and restore data, and the verb that the timers run.
func addDataVerbs(add func(string, cobra.PositionalArgs, func(context.Context, []string) error), node operation.Node) {
	add(project.CleanUpVerb, cobra.ExactArgs(1), func(ctx context.Context, args []string) error { return node.CleanUp(ctx, args[0]) })
	add(project.ScheduledVerb, cobra.ExactArgs(2), func(ctx context.Context, args []string) error {
		ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
		defer stop()
		return schedule.Run(ctx, node, args[0], args[1], save.RunDue)
	})
	add(project.InheritedVerb, cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
		defer stop()
		return save.RunInherited(ctx, node, args[0])
	})
	add(writers.Verb, cobra.MinimumNArgs(2), func(ctx context.Context, args []string) error {
		group, paths := args[0], args[1:]
		observer := writers.Observer{Local: projectdir.Local{Root: node.Root, Group: group}}
		return observer.Serve(paths, writers.Classifier(ctx, node.Docker.Client(), group), func() { _, _ = os.Stdout.WriteString("\n") }) // its caller may have gone
	})
	add(oldsite.SourceVerb, cobra.MinimumNArgs(1), func(ctx context.Context, paths []string) error {
		session.ServeSource(ctx, paths, os.Stdin, os.Stdout)
		return nil
	})
	add(backend.CopyVerb, cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
		return backend.ServeCopy(ctx, args[0], func(ctx context.Context, request backend.Copy, in io.Reader, out io.Writer, notef func(string, ...any)) error {
			return cp.Serve(ctx, node, request, in, out, notef)
		})
	})
	for _, verb := range []string{project.TransferVerb, project.BackUpVerb} {
		add(verb, cobra.ExactArgs(1), func(ctx context.Context, args []string) error {
			signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // it has to clean up when the client has gone
			out := os.Stdout
			os.Stdout = os.Stderr
			session.Serve(ctx, node, args[0], verb == project.BackUpVerb, os.Stdin, out)
			return nil
		})
	}
}
