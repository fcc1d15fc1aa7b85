package appctl

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func (a *verbs) changeCommands() []*ucli.Command {
	overrides, pace := appverb.OverrideOptions(), append(appverb.RolloutOptions(), "no-backup")
	return []*ucli.Command{{
		Name: "deploy", Usage: "Print the plan for the project, and roll it out", Description: "appctl deploy\nappctl deploy -f compose.yaml -f production.yaml --yes",
		Flags: append(appverb.ChangeFlags(slices.Concat([]string{"change-env-file", "profile", "adopt", "rehearse", "upgrade-database"}, overrides, pace)...),
			&ucli.BoolFlag{Name: "pull", Usage: "resolve all tags again, also for services that have data or have moved in"},
			&ucli.StringFlag{Name: "node", Usage: "run a project without placement on the node `NAME` (default: as before, or one with few groups)"},
			&ucli.BoolFlag{Name: "verbose", Usage: "in an upgrade, also print each step of the backup and of the services, and all of a failed service's last output"},
			ctl.BuildOnFlag()),
		Action: func(ctx *ucli.Context) error { return ctl.WithLastBuilder(ctx, ctx.Args().First(), a.deploy) },
	}, {
		Name: "rollback", ArgsUsage: "[REVISION]", Usage: "Roll out an earlier revision again", Description: "appctl rollback\nappctl rollback 3",
		Flags:  append(appverb.ChangeFlags(slices.Concat(overrides, pace)...), &ucli.IntFlag{Name: "to", Usage: "the `REVISION`", DefaultText: "what ran before the last deploy"}),
		Action: ctl.Counted(1, 2, a.rollBack),
	}, {
		Name: "open", Usage: "Open the application now, and keep the new version that an upgrade still waits for", Description: "appctl open",
		Flags: appverb.Flags(), Action: ctl.Counted(1, 1, a.openNow),
	}, {
		Name: "stop", ArgsUsage: "[SERVICE...]", Usage: "Stop services until the next start or deploy", Description: "appctl stop",
		Flags: appverb.ChangeFlags(), Action: a.Action(plan.Stop),
	}, {
		Name: "start", ArgsUsage: "[SERVICE...]", Usage: "Start services that do not run", Description: "appctl start",
		Flags: appverb.ChangeFlags(), Action: a.Action(plan.Start),
	}, {
		Name: "restart", ArgsUsage: "[SERVICE...]", Usage: "Restart services, on one node after the other", Description: "appctl restart web",
		Flags: append(appverb.ChangeFlags(), ctl.TimeoutFlag(5*time.Minute)), Action: a.Action(plan.Restart),
	}, {
		Name: "scale", ArgsUsage: "SERVICE=NUMBER...", Usage: "Set the number of containers on each node, until the next deploy", Description: "appctl scale web=3",
		Flags: appverb.ChangeFlags(), Action: a.scale,
	}, {
		Name: "rename", ArgsUsage: "NEW-NAME", Usage: "Start the application under another name, with its data and its backups", Description: "appctl rename store\nappctl rename store -p shop",
		Flags: appverb.ChangeFlags("profile", "no-backup"), Action: ctl.Counted(2, 2, a.rename),
	}, {
		Name: "rm", Usage: "Remove the application, and keep its data", Description: "appctl rm", Flags: appverb.ChangeFlags(), Action: a.remove,
	}, a.httpsCommand()}
}

// requireFiles is for a verb that reads the project.
func (a *verbs) requireFiles() error {
	if len(a.project.Files) == 0 {
		return cli.Usagef("there is no compose.yaml here or above; go to the project's directory, or give -f FILE")
	}
	return nil
}

func (a *verbs) deploy(ctx *ucli.Context) error {
	i, err := a.Intent(ctx, plan.Deploy)
	if err := cmp.Or(err, a.requireFiles()); err != nil {
		return err
	}
	i.Node, i.IsBrief = ctx.String("node"), !ctx.Bool("verbose")
	return a.Do(ctx, i)
}

func (a *verbs) rollBack(ctx *ucli.Context) error {
	if ctx.NArg() == 2 && (ctx.IsSet("to") || ctx.Set("to", ctx.Args().Get(1)) != nil) {
		return cli.Usagef("name one revision by its number; 'appctl history' lists them")
	}
	return a.Action(plan.Rollback)(ctl.WithOperands(ctx, ctx.Args().First()))
}

func (a *verbs) openNow(ctx *ucli.Context) error {
	return a.WithClient(ctx, func(client *apps.Client) error { return client.OpenNow(ctx.Context, ctx.Args().First()) })
}

func (a *verbs) scale(ctx *ucli.Context) error {
	i, err := a.Intent(ctx, plan.Scale)
	if err := cmp.Or(err, ctl.WantOperands(ctx, 2, max(2, ctx.NArg()))); err != nil {
		return err
	}
	i.Services, i.Replicas = nil, map[string]int{}
	for _, operand := range ctx.Args().Tail() {
		name, digits, _ := strings.Cut(operand, "=")
		number, err := strconv.Atoi(digits)
		if _, isRepeated := i.Replicas[name]; err != nil || isRepeated || number < 0 || number > project.MaxReplicas {
			return cli.Usagef("cannot use %q: give each service once, as SERVICE=NUMBER with 0 to %d", operand, project.MaxReplicas)
		}
		i.Replicas[name] = number
	}
	return a.Do(ctx, i)
}

func (a *verbs) rename(ctx *ucli.Context) error {
	i, err := a.Intent(ctx, plan.Rename)
	if err := cmp.Or(err, a.requireFiles()); err != nil {
		return err
	}
	i.NewName, i.Services = strings.ReplaceAll(ctx.Args().Get(1), "_", "-"), nil
	if err := registry.CheckName(i.NewName); err != nil {
		return cli.Usagef("%w", err)
	}
	if i.NewName == i.Application {
		return cli.Usagef("the project is named %s already; give the name that the application has now with -p", i.NewName)
	}
	if err := a.Do(ctx, i); err != nil || i.DryRun {
		return err
	}
	if a.project.Name != ctx.Args().Get(1) {
		a.Sayf("now put 'name: %s' at the top of the Compose file, so that further commands mean this application", i.NewName)
	}
	return nil
}

// remove also says what stays, with its size.
func (a *verbs) remove(ctx *ucli.Context) error {
	i, err := a.Intent(ctx, plan.Remove)
	if err != nil {
		return err
	}
	return a.WithClient(ctx, func(client *apps.Client) error {
		before, _ := client.Status(ctx.Context, i.Application, appstatus.Sized) // the plan names the data too
		err := a.DoWith(ctx.Context, client, i)
		if errors.Is(err, records.UnknownError(i.Application)) {
			return a.giveUp(ctx, client, i, err)
		}
		if err != nil || i.DryRun {
			return err
		}
		for _, data := range client.DataAfterRemoval(ctx.Context, before) {
			a.Sayf("%s keeps %s (%s)", data.Node, data.Name, data.Size())
		}
		a.Sayf("no data was deleted; %s brings the application back, and %s deletes its data", a.Words.Quote("rollback", i.Application), a.Words.Quote("leftovers", i.Application, "--delete"))
		return nil
	})
}

// giveUp is for an application that the cluster does not have. A recovery may still wait for it.
func (a *verbs) giveUp(ctx *ucli.Context, client *apps.Client, i plan.Intent, unknown error) error {
	wasPending, err := client.GiveUp(ctx.Context, i)
	if err != nil || !wasPending {
		return cmp.Or(err, unknown)
	}
	a.Sayf("%s is not back from the backups, and this gives it up; its snapshots stay, for 'appctl restore' in the directory of its project", i.Application)
	return nil
}

func (a *verbs) dataCommands() []*ucli.Command {
	deploy := &ucli.BoolFlag{Name: "deploy", Usage: "take the images and definitions of the Compose file, as for a later version of a database"}
	pull := &ucli.BoolFlag{Name: "pull", Usage: "with --deploy: resolve all tags again, also for services that have data"}
	return []*ucli.Command{{
		Name: "move", ArgsUsage: "[SERVICE...]", Usage: "Move the application, or some services, with the data to another node", Description: "appctl move --to node2",
		Flags: appverb.ChangeFlags("to", "share-data", "split-data", "empty-volumes"), Action: a.Action(plan.Move),
	}, {
		Name: "backup", ArgsUsage: "[SERVICE...]", Usage: "Back up the data now", Description: "appctl backup",
		Flags: appverb.ChangeFlags("accept-size", "repair"), Action: a.Action(plan.BackUp),
	}, {
		Name: "snapshots", ArgsUsage: "[SERVICE...]", Usage: "List the backups", Description: "appctl snapshots db",
		Flags: append(appverb.Flags("profile"), ctl.BuildOnFlag(), ctl.FormatFlag()), Action: a.withProjectIfGone(a.Snapshots),
	}, {
		Name: "restore", ArgsUsage: "[SERVICE...]", Usage: "Bring the application back from a backup", Description: "appctl restore\nappctl restore db --snapshot 4f1c9a2e\nappctl restore -p shop-staging --from shop",
		Flags:  append(appverb.ChangeFlags(append(appverb.RestoreOptions(), "change-env-file", "profile")...), deploy, pull, ctl.BuildOnFlag()),
		Action: a.withProjectIfGone(a.Do),
	}, a.backupsCommand(), a.leftoversCommand(), a.salvageCommand()}
}

// withProjectIfGone reads the project's files only with --deploy, or if the cluster does not have the application, as after its loss.
func (a *verbs) withProjectIfGone(action func(*ucli.Context, plan.Intent) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if err := ctl.Exclusive(ctx, "deploy", "undo", "data-only"); err != nil {
			return err
		}
		if ctx.Bool("pull") && !ctx.Bool("deploy") {
			return cli.Usagef("--pull goes with --deploy")
		}
		i, err := a.Intent(ctx, plan.Restore)
		if err == nil && ctx.Bool("deploy") {
			err = a.requireFiles()
		}
		if err != nil {
			return err
		}
		i.Restore.OnlyIfGone = !ctx.Bool("deploy")
		return action(ctx, i)
	}
}
