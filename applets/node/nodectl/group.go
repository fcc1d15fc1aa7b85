package nodectl

import (
	"cmp"
	"math"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// groupVerbs are the verbs of `nodectl group`. Those that change something pass an intent to package apps, as appctl does.
type groupVerbs struct{ *appverb.Command }

func newGroupVerbs(call *cli.Call, applets cli.Table) groupVerbs {
	return groupVerbs{appverb.New(call, applets, apps.Words{OfNodectl: true})}
}

func groupCommands(call *cli.Call, applets cli.Table) []*ucli.Command {
	g := newGroupVerbs(call, applets)
	files, overrides, pace := []string{"file", "files-dir", "env-file", "profile"}, appverb.OverrideOptions(), append(appverb.RolloutOptions(), "no-wait")
	config := slices.Concat(files, overrides, []string{"adopt", "rehearse", "selector"})
	verb := func(name, operands, usage, example string, action ucli.ActionFunc, flags []ucli.Flag, more ...ucli.Flag) *ucli.Command {
		least, most := strings.Count(operands, " ")+1-strings.Count(operands, "["), strings.Count(operands, " ")+1
		if strings.Contains(operands, "...") {
			most = math.MaxInt
		}
		checked := func(ctx *ucli.Context) error {
			if err := registry.CheckName(ctx.Args().First()); err != nil {
				return cli.Usagef("%w", err)
			}
			return action(ctx)
		}
		flags = slices.Concat(flags, more, []ucli.Flag{ctl.CredentialsFlag()})
		return &ucli.Command{Name: name, ArgsUsage: operands, Usage: usage, Description: example, Flags: flags, Action: ctl.Counted(least, most, checked)}
	}
	return []*ucli.Command{{
		Name: "group", Usage: "Give one config to a group of nodes", Description: "sudo nodectl group set web -f web.bu --selector role=web\nnodectl group status web",
		Subcommands: []*ucli.Command{
			verb("set", "NAME", "Store a group's config and roll it out", "sudo nodectl group set shop -f compose.yaml\nsudo nodectl group set web -f web.bu --selector role=web --parallel 2",
				g.set, appverb.ChangeFlags(slices.Concat(config, pace, []string{"no-backup"})...)),
			verb("diff", "NAME", "Show what 'set' or, with --to, 'rollback' would change", "sudo nodectl group diff web -f web.bu",
				g.diff, appverb.Flags(config...), &ucli.IntFlag{Name: "to", Usage: "an earlier `REVISION` instead of a file", DefaultText: "none"}, ctl.FormatFlag()),
			{Name: "list", Usage: "List the groups", Description: "nodectl group list", Flags: []ucli.Flag{ctl.FormatFlag(), ctl.CredentialsFlag()}, Action: g.list},
			verb("status", "NAME", "Show a group's rollout, node by node", "nodectl group status web --wait",
				g.withClient(g.status), nil, ctl.FormatFlag(), &ucli.BoolFlag{Name: "wait", Aliases: []string{"w"}, Usage: "follow the rollout to its end; fail if it halts"},
				&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "give each node a line, also in a large group"}),
			verb("pause", "NAME", "Give no further node a new config, until 'resume'", "sudo nodectl group pause web", g.withClient(g.pause), nil),
			verb("resume", "NAME", "Continue a rollout after 'pause'", "sudo nodectl group resume web", g.withClient(g.resume), appverb.Flags("no-wait")),
			verb("promote", "NAME", "End the soak of the canaries, and roll out to the other nodes", "sudo nodectl group promote web", g.withClient(g.promote), appverb.Flags("no-wait")),
			verb("show", "NAME", "Print a group's config", "sudo nodectl group show web > web.bu",
				g.withClient(g.document), nil, &ucli.IntFlag{Name: "revision", Usage: "print that of `REVISION`", DefaultText: "the one in effect"}),
			verb("history", "NAME", "List a group's revisions", "sudo nodectl group history web", g.History, nil, ctl.FormatFlag()),
			verb("rollback", "NAME", "Roll out an earlier revision again", "sudo nodectl group rollback web --to 3",
				g.Action(plan.Rollback), appverb.ChangeFlags(slices.Concat(overrides, pace, []string{"no-backup"})...),
				&ucli.IntFlag{Name: "to", Usage: "the `REVISION`", DefaultText: "the last good one before the latest"}),
			verb("delete", "NAME", "Remove a group's config from its nodes", "sudo nodectl group delete web", g.Action(plan.Remove), appverb.ChangeFlags(pace...)),
			verb("rename", "NAME NEW-NAME", "Stop a Compose group, and start it with its data under another name", "sudo nodectl group rename shop store -f compose.yaml",
				g.rename, appverb.ChangeFlags(append(slices.Clone(files), "no-backup")...)),
			verb("move", "NAME SERVICE...", "Move Compose services with their data to another node", "sudo nodectl group move shop db --to node2",
				g.Action(plan.Move), appverb.ChangeFlags("to", "empty-volumes", "share-data", "split-data")),
			verb("backup", "NAME [SERVICE...]", "Back up the data of Compose services now", "sudo nodectl group backup shop", g.Action(plan.BackUp), appverb.ChangeFlags("accept-size", "repair")),
			verb("snapshots", "NAME [SERVICE...]", "List the backups of Compose services", "sudo nodectl group snapshots shop db", g.snapshots, appverb.Flags(files...), ctl.FormatFlag()),
			verb("restore", "NAME [SERVICE...]", "Bring Compose services back from a backup, and keep what that replaces",
				"sudo nodectl group restore shop db --snapshot 4f1c9a2e\nsudo nodectl group restore shop --to node3 -f compose.yaml\nsudo nodectl group restore shop --undo",
				g.restore, appverb.ChangeFlags(slices.Concat(appverb.RestoreOptions(), files)...)),
			verb("run-job", "NAME SERVICE", "Run a Compose service that has a schedule now", "sudo nodectl group run-job shop report", g.Action(plan.RunJob), appverb.ChangeFlags()),
		},
	}, g.applyCommand(), g.followCommand(), dashboardCommand(call)}
}

func (g groupVerbs) withClient(action func(*ucli.Context, *apps.Client, string) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		return g.WithClient(ctx, func(client *apps.Client) error { return action(ctx, client, ctx.Args().First()) })
	}
}

// withOperatorClient is WithClient for a command that only an operator may run.
func withOperatorClient(command *appverb.Command, ctx *ucli.Context, use func(*apps.Client) error) error {
	if _, err := ctl.OperatorAccess(ctx); err != nil {
		return err
	}
	return command.WithClient(ctx, use)
}

// requireFile refuses options that only make sense together with -f FILE.
func requireFile(ctx *ucli.Context) error {
	if ctx.String("file") == "" && slices.ContainsFunc([]string{"file", "files-dir", "env-file", "profile"}, ctx.IsSet) {
		return errNoConfig()
	}
	return nil
}

func errNoConfig() error {
	return cli.Usagef("missing config: give -f FILE, or -f - for standard input")
}

// deployIntent is that of set. Without a file, some option must change the config in effect.
func (g groupVerbs) deployIntent(ctx *ucli.Context) (plan.Intent, error) {
	changesOptions := slices.ContainsFunc(slices.Concat(appverb.OverrideOptions(), appverb.RolloutOptions(), []string{"selector"}), ctx.IsSet)
	if ctx.String("file") == "" && !changesOptions {
		return plan.Intent{}, errNoConfig()
	}
	i, err := g.Intent(ctx, plan.Deploy)
	return i, cmp.Or(requireFile(ctx), err)
}

func (g groupVerbs) set(ctx *ucli.Context) error {
	i, err := g.deployIntent(ctx)
	if err != nil {
		return err
	}
	return g.Do(ctx, i)
}

// diff is the dry run of set or rollback, which it can also print as JSON.
func (g groupVerbs) diff(ctx *ucli.Context) error {
	if err := ctl.Exclusive(ctx, "to", "file", "files-dir", "env-file", "profile", "selector"); err != nil {
		return err
	}
	i, err := g.deployIntent(ctx)
	if ctx.IsSet("to") {
		i, err = g.Intent(ctx, plan.Rollback)
	}
	if err != nil {
		return err
	}
	i.DryRun = true
	if ctx.String("output") != "json" {
		return g.Do(ctx, i)
	}
	return g.WithClient(ctx, func(client *apps.Client) error {
		client.Say = client.Warn // the output has nothing but JSON
		change, err := client.Plan(ctx.Context, i)
		if err != nil {
			return err
		}
		client.ShowWarnings(change)
		return cmp.Or(g.PrintPlanAsJSON(change), change.Refusal)
	})
}

func (g groupVerbs) rename(ctx *ucli.Context) error {
	i, err := g.Intent(ctx, plan.Rename)
	if err != nil {
		return err
	}
	i.NewName, i.Services = ctx.Args().Get(1), nil
	if err := registry.CheckName(i.NewName); err != nil {
		return cli.Usagef("%w", err)
	}
	if ctx.String("file") == "" {
		return cli.Usagef("missing config: give the group's Compose file with -f FILE")
	}
	return g.Do(ctx, i)
}

func (g groupVerbs) snapshots(ctx *ucli.Context) error {
	i, err := g.Intent(ctx, plan.Restore)
	if err := cmp.Or(err, requireFile(ctx)); err != nil {
		return err
	}
	return g.Snapshots(ctx, i)
}

func (g groupVerbs) restore(ctx *ucli.Context) error {
	if err := requireFile(ctx); err != nil {
		return err
	}
	return g.Action(plan.Restore)(ctx)
}
