package nodectl

import (
	"context"
	"errors"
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
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/app/client/survivors"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// serverOptions are the options of `nodectl install` that `nodectl replace` passes on.
const serverOptions = "disk wipe name ssh-key config network accept-network-loss window image repository root release flavor subnet timeout"

func replaceCommand(c *cli.Call, applets cli.Table) *ucli.Command {
	flags := []ucli.Flag{
		&ucli.BoolFlag{Name: "dry-run", Usage: "only print the plan, with its risks"},
		&ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "ask no questions; a node that still has services or data stays all the same"},
		&ucli.BoolFlag{Name: "lost", Usage: "OLD is gone for good: restore its applications from their backups"},
		&ucli.GenericFlag{Name: "empty-volumes", Value: new(repeated.Values), Usage: "start `APPLICATION[/SERVICE]` without the data that is in no mount or, with --lost, in no backup; may be repeated"},
		withoutDiskFlag("--lost"),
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
		Action: ctl.Counted(2, 2, func(ctx *ucli.Context) error {
			v := &replaceVerb{Command: appverb.New(c, applets, apps.Words{Context: ctx.String("context")}), ctx: ctx}
			return v.run()
		}),
	}
}

// withoutDiskFlag takes the option that makes a command a recovery.
func withoutDiskFlag(option string) ucli.Flag {
	usage := "with " + option + ": restore the data of the lost disk at `MOUNTPOINT` although nothing is mounted there; may be repeated"
	return &ucli.GenericFlag{Name: "without-disk", Value: new(repeated.Values), Usage: usage}
}

// A replaceVerb is the apps.Workstation of a replacement.
type replaceVerb struct {
	*appverb.Command
	ctx     *ucli.Context
	request apps.Replacement
	install serverInstall // nil if NEW names a node
	// cluster has the addresses for the next connection.
	cluster contexts.Context
	// survey is set with --lost.
	survey *survivors.Survey
	// oldAddresses are those of the context that lead to the old node.
	oldAddresses []string
}

func (v *replaceVerb) readRequest() error {
	ctx := v.ctx
	r := apps.Replacement{Old: ctx.Args().Get(0), New: ctx.Args().Get(1), DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes"), Inspect: v.inspectEngine}
	r.GivenUp, r.SkipsDNS, r.DNSPatience = repeated.Of(ctx, "empty-volumes"), ctx.Bool("skip-dns"), ctx.Duration("dns-timeout")
	r.WithoutDisks = repeated.Of(ctx, "without-disk")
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
	if ctx.IsSet("without-disk") && !ctx.Bool("lost") {
		return cli.Usagef("--without-disk needs --lost")
	}
	if err := ctl.Exclusive(ctx, "lost", "skip-dns", "dns-timeout"); err != nil {
		return err
	}
	return ctl.Exclusive(ctx, "skip-dns", "dns-timeout")
}

func (v *replaceVerb) run() (err error) {
	if err := v.readRequest(); err != nil {
		return err
	}
	v.install, err = v.prepareInstall()
	if err != nil {
		return err
	}
	v.cluster = ctl.SelectedCluster(v.ctx)
	propose := v.propose
	if v.ctx.Bool("lost") {
		propose = v.proposeLost
	}
	p, err := propose()
	if err != nil || v.request.DryRun {
		return err
	}
	err = p.Run(v.ctx.Context, v)
	if err == nil || errors.Is(err, succession.ErrIncomplete) {
		for _, line := range slices.Concat(p.Report.Lines(v.Words), p.Plan.Conclusion(p.Old, p.New, err == nil)) {
			v.Sayf("%s", line)
		}
	}
	return err
}

func (v *replaceVerb) propose() (p *apps.Procedure, err error) {
	err = withOperatorClient(v.Command, v.ctx, func(client *apps.Client) (err error) {
		p, err = client.PlanReplacement(v.ctx.Context, v.request)
		if err != nil {
			return err
		}
		return p.Propose(v.ctx.Context)
	})
	return p, err
}

// proposeLost begins without a connection, because the context may lead only to the lost node.
func (v *replaceVerb) proposeLost() (p *apps.Procedure, err error) {
	target, _ := openssh.Parse(v.request.New) // the name of a node may be that of a host too
	v.survey = &survivors.Survey{Cluster: v.cluster, Request: v.request, Host: target.Host, Name: v.ctx.String("name")}
	v.cluster.Addresses, err = v.survey.FindWayIn(v.ctx.Context)
	if err != nil {
		return nil, err
	}
	err = v.connected(true, func(client *apps.Client) (err error) {
		p, err = v.survey.Plan(v.ctx.Context, client)
		if err != nil {
			return err
		}
		return p.Propose(v.ctx.Context)
	})
	v.cluster = v.survey.Cluster // whose addresses the first step corrects
	return p, err
}

func (v *replaceVerb) connected(announce bool, use func(*apps.Client) error) error {
	return ctl.OnContext(v.Call, v.ctx, v.cluster, announce, func(ctx *ucli.Context) error {
		return withOperatorClient(v.Command, ctx, use)
	})
}

// Connect is for apps.Procedure.
func (v *replaceVerb) Connect(ctx context.Context, use func(context.Context, *apps.Client) error) error {
	return v.connected(false, interruptibly(ctx, use))
}

// Take is for apps.Procedure.
func (v *replaceVerb) Take(p *apps.Procedure, step succession.Step) error {
	switch step.Action {
	case succession.Install:
		return v.connected(false, func(*apps.Client) error { return v.installNew(p) })
	case succession.AddAddress:
		return v.addAddress(p.Old, p.New)
	case succession.DropAddress:
		return v.dropAddress()
	case succession.SetAddresses:
		return v.setAddresses(step.Names)
	case succession.RegainQuorum:
		return v.connected(false, func(client *apps.Client) error { return v.survey.RegainQuorum(v.ctx.Context, client) })
	case succession.RetireCA:
		clusterVerbs{v.Call}.retireExposedCA(v.ctx, v.cluster, p.Old.Name)
		return nil
	}
	return fmt.Errorf("cannot take a step of the unknown kind %d", step.Action)
}

func (v *replaceVerb) installNew(p *apps.Procedure) error {
	name, err := v.install(p.Demand())
	if err != nil && v.survey != nil {
		return fmt.Errorf("%w; %s is removed, and the same command goes on from here, also with another server", err, p.Old.Name)
	}
	if err != nil {
		return err
	}
	p.Installed(name)
	return nil
}

// interruptibly lets a signal end the claim of a move or a restore, so that the service which it has stopped starts again at once.
func interruptibly(ctx context.Context, steps func(context.Context, *apps.Client) error) func(*apps.Client) error {
	return func(client *apps.Client) error {
		ctx, release := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer release()
		context.AfterFunc(ctx, release) // so that a second interrupt ends the command at once
		err := steps(ctx, client)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%w; run this command again for what is left, which also starts the applications that it has stopped", appverb.ErrInterrupted)
		}
		return err
	}
}
