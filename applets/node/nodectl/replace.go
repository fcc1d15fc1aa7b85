package nodectl

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// serverOptions are the options of `nodectl install` that `nodectl replace` passes on.
const serverOptions = "disk wipe name ssh-key config network window image repository root release flavor subnet timeout"

func replaceCommand(c *cli.Call, applets cli.Table) *ucli.Command {
	flags := []ucli.Flag{
		&ucli.BoolFlag{Name: "dry-run", Usage: "only print the plan, with its risks"},
		&ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "ask no questions; a node that still has services or data stays all the same"},
		&ucli.BoolFlag{Name: "lost", Usage: "OLD is gone for good: restore its applications from their backups"},
		&ucli.GenericFlag{Name: "empty-volumes", Value: new(repeated.Values), Usage: "with --lost, start `APPLICATION[/SERVICE]` without the data that no backup has; may be repeated"},
		&ucli.DurationFlag{Name: "dns-timeout", Value: 2 * time.Hour, Usage: "wait for up to `DURATION` until the domains lead to NEW, and their TTL has passed"},
		&ucli.BoolFlag{Name: "skip-dns", Usage: "do not look at DNS, because no visitor reaches OLD any more"},
	}
	for _, flag := range installCommands(c, applets)[0].Flags {
		if slices.Contains(strings.Fields(serverOptions), flag.Names()[0]) {
			flags = append(flags, flag)
		}
	}
	return &ucli.Command{
		Name: "replace", ArgsUsage: "OLD NEW", Usage: "Hand all that a node does to another, and remove it; NEW is a node, or USER@HOST of a server to erase and install",
		Description: "nodectl replace node1 node2 --dry-run\nnodectl replace node1 root@192.0.2.8 --name node2\nnodectl replace --lost node1 node2",
		Flags:       append(flags, ctl.CredentialsFlag()),
		Action: func(ctx *ucli.Context) error {
			v := &replaceVerb{Command: appverb.New(c, applets, apps.Words{Context: ctx.String("context")}), ctx: ctx}
			return v.run()
		},
	}
}

type replaceVerb struct {
	*appverb.Command
	ctx     *ucli.Context
	request apps.Replacement
	// oldAddresses are those of the context that lead to the old node.
	oldAddresses []string
}

func (v *replaceVerb) readRequest() error {
	ctx := v.ctx
	if err := ctl.WantOperands(ctx, 2, 2); err != nil {
		return err
	}
	r := apps.Replacement{Old: ctx.Args().Get(0), New: ctx.Args().Get(1), DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes"), Inspect: v.inspectEngine}
	r.IsLost, r.SkipsDNS, r.DNSPatience = ctx.Bool("lost"), ctx.Bool("skip-dns"), ctx.Duration("dns-timeout")
	r.IsPending = strings.ContainsAny(r.New, "@.:") // so that a mistyped name of a node erases no server
	v.request = r
	if err := registry.CheckName(r.Old); err != nil {
		return cli.Usagef("%w", err)
	}
	if r.DNSPatience < 0 {
		return cli.Usagef("--dns-timeout must not be negative")
	}
	for option := range strings.FieldsSeq(serverOptions) {
		if ctx.IsSet(option) && !r.IsPending {
			return cli.Usagef("--%s is for a server to install, and %s names a node; write a server as USER@HOST", option, r.New)
		}
	}
	if ctx.IsSet("empty-volumes") && !r.IsLost {
		return cli.Usagef("--empty-volumes needs --lost")
	}
	if err := ctl.Exclusive(ctx, "lost", "skip-dns", "dns-timeout"); err != nil {
		return err
	}
	return ctl.Exclusive(ctx, "skip-dns", "dns-timeout")
}

func (v *replaceVerb) run() error {
	if err := v.readRequest(); err != nil {
		return err
	}
	install, err := v.prepareInstall()
	if err != nil {
		return err
	}
	if v.request.IsLost {
		return v.replaceLost(install)
	}
	if _, err := ctl.OperatorAccess(v.ctx); err != nil {
		return err
	}
	var demand apps.Capacity
	err = v.withPlan(func(ctx context.Context, s *apps.Succession) error {
		demand = s.Demand()
		if err := s.Propose(ctx); err != nil || s.DryRun || s.IsPending {
			return err
		}
		return v.handOver(ctx, s)
	})
	if err != nil || v.request.DryRun {
		return err
	}
	if v.request.IsPending {
		v.request.New, err = install(demand)
		if err != nil {
			return err
		}
		v.request.IsPending = false
		if err := v.withPlan(v.handOver); err != nil {
			return err
		}
	}
	return v.apartFromOld(func() error {
		if err := v.withPlan(v.remove); err != nil {
			return err
		}
		clusterVerbs{v.Call}.retireExposedCA(v.ctx, ctl.SelectedCluster(v.ctx), v.request.Old)
		return nil
	})
}

// withPlan calls use with the present plan.
func (v *replaceVerb) withPlan(use func(context.Context, *apps.Succession) error) error {
	return v.WithClient(v.ctx, func(client *apps.Client) error {
		s, err := client.PlanReplacement(v.ctx.Context, v.request)
		if err != nil {
			return err
		}
		return use(v.ctx.Context, s)
	})
}

func (v *replaceVerb) handOver(ctx context.Context, s *apps.Succession) error {
	if err := v.reachNew(s.OldNode, s.NewNode); err != nil {
		return err
	}
	return interruptibly(ctx, s.HandOver)
}

func (v *replaceVerb) remove(ctx context.Context, s *apps.Succession) error {
	return interruptibly(ctx, s.Remove)
}

// interruptibly lets a signal end the claim of a move, so that the service which it has stopped starts again at once.
func interruptibly(ctx context.Context, steps func(context.Context) error) error {
	ctx, release := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer release()
	context.AfterFunc(ctx, release) // so that a second interrupt ends the command at once
	err := steps(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w; run this command again for what is left, which also starts the applications that it has stopped", appverb.ErrInterrupted)
	}
	return err
}
