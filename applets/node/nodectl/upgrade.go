package nodectl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/fleet/upgrade"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

func upgradeCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "upgrade", Usage: "Bring the cluster's nodes to a release: by default the one on this workstation, or its publisher's",
		Description: "nodectl upgrade\nnodectl upgrade --now --node web1\nnodectl upgrade --canary 1 --soak 1h --batch 10% --no-wait\n" +
			"nodectl upgrade --image corebox-1.2.0.iso --image corebox-1.2.0-arm64.iso\nnodectl upgrade --status\nnodectl upgrade --rollback",
		Flags: slices.Concat(imageFlags(), []ucli.Flag{
			&ucli.StringSliceFlag{Name: "from", Usage: "send a delta to nodes that run the release in `PATH`, an ISO or a slot directory; installed releases are found without it"},
			&ucli.StringSliceFlag{Name: "node", Usage: "upgrade only the node `NAME`"},
			&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "upgrade only the nodes with these `LABELS`; may be repeated"},
			&ucli.StringFlag{Name: "host", Usage: "upgrade the node at `ADDRESS`, which is in no cluster, over SSH"},
			&ucli.BoolFlag{Name: "now", Usage: "reboot outside the nodes' reboot windows too; the lock and the drain still apply"},
			&ucli.BoolFlag{Name: "force", Usage: "reboot the one --node at once, even if that costs the quorum or cuts a migration short"},
			&ucli.BoolFlag{Name: "retry", Usage: "try a version again that has failed on a node"},
			&ucli.BoolFlag{Name: "follow-channel", Usage: "hand the nodes to the channel of the release's publisher, for good"},
			&ucli.BoolFlag{Name: "lacks-fixes", Hidden: true}, // for `make upgrade`
			&ucli.StringFlag{Name: "commit", Hidden: true},    // likewise
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show which node would get which version"},
			&ucli.DurationFlag{Name: "timeout", Value: upgrades.DefaultTimeout, Usage: "give up on a node after `DURATION`", Action: ctl.CheckTimeout},
		}, appverb.Flags("canary", "soak"), []ucli.Flag{
			&ucli.StringFlag{Name: "batch", Usage: "reboot `N` nodes, or N% of them, at once, and wait for all before the next", DefaultText: "as before, or one node at a time"},
		}, appverb.Flags("by-label", "max-failures", "hold", "no-wait"), []ucli.Flag{
			&ucli.BoolFlag{Name: "status", Usage: "only show how far the cluster's upgrade has come"},
			&ucli.BoolFlag{Name: "pause", Usage: "let no further node begin an upgrade"},
			&ucli.BoolFlag{Name: "resume", Usage: "end a pause or, without one, go on after a failure"},
			&ucli.BoolFlag{Name: "rollback", Usage: "take the nodes that run the latest release back to their previous version"},
			ctl.FormatFlag(), ctl.CredentialsFlag(),
		}),
		Action: inspectVerbs{c}.upgrade,
	}
}

// checkUpgradeOptions refuses those that the form of the command would ignore.
func checkUpgradeOptions(ctx *ucli.Context) error {
	ofRelease := []string{"image", "repository", "root", "release", "from", "now", "retry", "follow-channel", "commit"}
	ofNodes := []string{"node", "selector", "host", "dry-run", "timeout", "force"}
	for _, form := range [][]string{
		slices.Concat([]string{"status", "pause", "resume", "rollback", "no-wait"}, ofRelease, ofNodes, upgrades.StrategyOptions()),
		slices.Concat([]string{"pause", "resume", "rollback", "no-wait"}, ofRelease, ofNodes),
		slices.Concat([]string{"resume", "rollback"}, ofRelease, ofNodes),
		slices.Concat([]string{"rollback"}, ofRelease),
		slices.Concat([]string{"host", "node", "selector", "force", "no-wait", "context"}, upgrades.StrategyOptions()),
	} {
		if err := ctl.Exclusive(ctx, form[0], form[1:]...); err != nil {
			return err
		}
	}
	if ctx.IsSet("output") && !ctx.Bool("status") {
		return cli.Usagef("--output goes with --status")
	}
	return checkImageChoice(ctx)
}

func upgradeOptions(ctx *ucli.Context) (o upgrade.Options, err error) {
	o.Terms = upgrades.Terms{Nodes: ctx.StringSlice("node"), Now: ctx.Bool("now"), Retry: ctx.Bool("retry"), Timeout: ctx.Duration("timeout"), Commit: ctx.String("commit")}
	o.Force, o.DryRun, o.NoWait = ctx.Bool("force"), ctx.Bool("dry-run"), ctx.Bool("no-wait")
	o.FollowChannel, o.LacksFixes = ctx.Bool("follow-channel"), ctx.Bool("lacks-fixes")
	o.Selector, err = rollout.ParseSelector(ctx.String("selector"))
	if err != nil {
		return o, cli.Usagef("%w", err)
	}
	o.Strategy = map[string]string{}
	for _, name := range upgrades.StrategyOptions() {
		if !ctx.IsSet(name) {
			continue
		}
		o.Strategy[name] = ctx.String(name)
		if name == "hold" {
			o.Strategy[name] = strings.Join(repeated.Of(ctx, name), ",")
		}
		if err := new(project.Options).Set(name, o.Strategy[name]); err != nil {
			return o, cli.Usagef("--%s: %w", name, err)
		}
	}
	return o, nil
}

func (c inspectVerbs) upgrade(ctx *ucli.Context) error {
	if err := checkUpgradeOptions(ctx); err != nil {
		return err
	}
	if ctx.Bool("status") {
		return c.upgradeStatus(ctx)
	}
	o, err := upgradeOptions(ctx)
	if err != nil {
		return err
	}
	o.Say, o.Progress = c.say, progress.New(c.Err)
	o.Scratch, err = os.MkdirTemp("", "nodectl-upgrade")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(o.Scratch) }()
	o.Source = func() (*slotdir.Source, error) { return c.findRelease(ctx, o.Scratch) }
	verb, showsProblems := upgrade.Run, false
	switch {
	case ctx.Bool("pause"):
		verb = upgrade.Pause
	case ctx.Bool("resume"):
		verb = upgrade.Resume
	case ctx.Bool("rollback"):
		verb = upgrade.RollBack
	default:
		showsProblems = true
	}
	return withSite(ctx, func(site upgrade.Site) error {
		if showsProblems && site.Replicas() != nil {
			o.Problems, _, _ = readProblems(ctx, 5*time.Second, 0) // they only add a warning, and an upgrade may be what repairs the store
		}
		untilSignal, stop := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
		defer stop()
		if err := verb(untilSignal, site, o); err != nil {
			return errors.New(ctl.OneLine(err.Error()))
		}
		return nil
	})
}

func (c inspectVerbs) findRelease(ctx *ucli.Context, scratch string) (*slotdir.Source, error) {
	choice := imageChoice(ctx)
	source, err := slotdir.Find(choice, scratch, c.say)
	if err != nil && choice.String() == "" {
		return nil, upgrade.NoRelease{Reason: err}
	}
	if err != nil {
		return nil, err
	}
	return source, source.AddEarlier(ctx.StringSlice("from"))
}

func withSite(ctx *ucli.Context, use func(upgrade.Site) error) error {
	if ctx.IsSet("host") {
		target, err := openssh.Parse(ctx.String("host"))
		if err != nil {
			return cli.Usagef("--host: %w", err)
		}
		return use(upgrade.Host{Target: target})
	}
	transport, _, err := ctl.TargetEntries(ctx, layout.Upgrader) // which refuses unknown nodes, and a selector that matches none
	if err != nil {
		return err
	}
	pair, err := transport.Access.Certificate()
	if err != nil {
		return err
	}
	user := upgrades.Caller{Name: pair.Leaf.Subject.CommonName, IsOperator: pki.HasRole(pair.Leaf, layout.Operator)}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		call, cancel := context.WithTimeout(ctx.Context, time.Minute)
		defer cancel()
		entries, _, err := registry.List(call, store, keyspace.Stale())
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		return use(upgrade.Cluster{Noded: driver.Noded{Transport: transport}, Store: store, User: user, Entries: entries})
	})
}

func (c inspectVerbs) upgradeStatus(ctx *ucli.Context) error {
	var state upgrades.State
	err := ctl.CallStore(ctx, 15*time.Second, func(call context.Context, store *clientv3.Client) (err error) {
		state, err = upgrades.Read(call, store)
		return err
	})
	if err != nil {
		return err
	}
	report := struct {
		Strategy rollout.Strategy  `json:"strategy"`
		IsPaused bool              `json:"paused"`
		Driver   string            `json:"driver,omitempty"`
		Upgrades []upgrades.Status `json:"upgrades"`
		Waiting  string            `json:"waiting,omitempty"`
	}{state.Orders.Strategy, state.Orders.IsPaused, state.Driver, state.Statuses(), state.WaitingVersion()}
	if ctx.String("output") == "json" {
		return ctl.PrintRows(c.Out, ctx, report, nil)
	}
	c.say("strategy: " + upgrades.Describe(report.Strategy))
	if report.IsPaused {
		c.say("upgrades are paused until 'nodectl upgrade --resume'")
	}
	if report.Waiting != "" {
		c.say(state.Orders.Declared.WaitError(report.Waiting).Error())
	} else if len(report.Upgrades) == 0 {
		c.say("the cluster has no release to roll out")
	}
	for _, status := range report.Upgrades {
		if err := c.printUpgrade(status); err != nil {
			return err
		}
	}
	return nil
}

func (c inspectVerbs) printUpgrade(status upgrades.Status) error {
	c.say(status.Summary)
	if status.Phase == upgrades.Halted {
		c.say(fmt.Sprintf("%s: %s", status.FailedOn, status.Failure))
	}
	return printLaggards(c.Out, status)
}

// printLaggards leaves out the nodes that are done, and those that only wait for their batch.
func printLaggards(out io.Writer, status upgrades.Status) error {
	rows := [][]string{{"NODE", "VERSION", "STATE", "REASON"}}
	for _, m := range status.Nodes {
		if m.Standing != upgrades.Current && m.Text != "" {
			rows = append(rows, []string{m.Node, m.Version, string(m.Standing), m.Text})
		}
	}
	if len(rows) == 1 {
		return nil
	}
	return ctl.PrintTable(out, rows)
}
