package appverb

import (
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// OverrideOptions name those that each consent to one risk for the data of a service.
func OverrideOptions() []string {
	return []string{"empty-volumes", "replace-files", "keep-files", "share-data", "split-data", "downgrade"}
}

// RolloutOptions name those that say how a revision reaches the nodes that its selector has chosen.
func RolloutOptions() []string {
	return slices.DeleteFunc(project.OptionNames(), func(name string) bool { return name == "selector" })
}

// Flags returns options by their names. Intent reads each of them.
func Flags(names ...string) (flags []ucli.Flag) {
	return lists.Map(names, flagNamed)
}

// ChangeFlags is Flags for a verb that changes something. It adds --dry-run and --yes.
func ChangeFlags(names ...string) []ucli.Flag {
	return Flags(append([]string{"dry-run", "yes"}, names...)...)
}

func flagNamed(name string) ucli.Flag {
	list := func(usage string) ucli.Flag {
		return &ucli.GenericFlag{Name: name, Value: new(repeated.Values), Usage: usage}
	}
	toggle := func(usage string) ucli.Flag { return &ucli.BoolFlag{Name: name, Usage: usage} }
	switch name {
	case "dry-run":
		return toggle("only print the plan, with its risks")
	case "yes":
		return &ucli.BoolFlag{Name: name, Aliases: []string{"y"}, Usage: "do not ask; a script needs it where the command would take something away, or cannot undo a step"}
	case "no-wait":
		return toggle("return when the rollout has begun")
	case "no-backup":
		return toggle("take no backup before a change that can migrate data")
	case "change-env-file": // apart from --yes, which every scripted deploy with a migration has
		return toggle("accept another x-corebox.env-file than at the last deploy")
	case "env-file":
		return list("read Compose's variables from `FILE`; may be repeated (default: .env)")
	case "profile":
		return list("enable the Compose services of a `PROFILE`; may be repeated")
	case "file":
		return &ucli.GenericFlag{Name: name, Aliases: []string{"f"}, Value: new(repeated.Values), Usage: "the config: a Compose, Butane, Ignition or cloud-config `FILE`, a directory with a Compose file or Quadlet files, or - for standard input; repeat it for Compose's override files; without it, the other options change the config in effect"}
	case "files-dir":
		return &ucli.GenericFlag{Name: name, Aliases: []string{"d"}, Value: new(ctl.OnePath), Usage: "read Butane's local files, or Compose's relative paths, from `DIR` (default: the config's directory)"}
	case "empty-volumes":
		return list("let a Compose `SERVICE` start without its data, on another node or with other mounts; may be repeated")
	case "replace-files":
		return list("overwrite what a Compose `SERVICE` has written with the project's files; may be repeated")
	case "keep-files":
		return list("keep what a Compose `SERVICE` has written, although the project's files differ; may be repeated")
	case "share-data":
		return list("let a Compose `SERVICE` write to data that another container writes; may be repeated")
	case "split-data":
		return list("separate a Compose `SERVICE` from others that read or write its data; may be repeated")
	case "downgrade":
		return list("start a Compose `SERVICE`'s earlier image on data that a later one has written; may be repeated")
	case "adopt":
		return &ucli.StringFlag{Name: name, Usage: "take over the data of a `PROJECT` that 'docker compose up' runs, or of a deleted group; ssh://HOST[/PROJECT] moves it in from another host"}
	case "rehearse":
		return toggle("with --adopt ssh://HOST, start the project there again after its data is copied")
	case "selector":
		return &ucli.GenericFlag{Name: name, Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes, by `LABELS` such as role=web,zone!=a; may be repeated; '' is all (default: as before, or all)"}
	case "parallel":
		return &ucli.IntFlag{Name: name, Usage: "change `N` nodes at a time", DefaultText: "as before, or 1"}
	case "canary":
		return &ucli.StringFlag{Name: name, Usage: "first change `N` nodes, or N% of them, none of which may fail", DefaultText: "as before, or 0"}
	case "soak":
		return &ucli.DurationFlag{Name: name, Usage: "the canaries must stay healthy for `DURATION` before other nodes change", DefaultText: "as before, or 0s"}
	case "batch":
		return &ucli.StringFlag{Name: name, Usage: "instead of --parallel, change `N` nodes, or N% of them, and wait for all before the next", DefaultText: "as before, or no batches"}
	case "by-label":
		return &ucli.StringFlag{Name: name, Usage: "finish the nodes with one value of the label `KEY` before the next; '' is none", DefaultText: "as before, or none"}
	case "max-failures":
		return &ucli.StringFlag{Name: name, Usage: "go on unless more than `N` nodes, or N% of them, fail", DefaultText: "as before, or 0"}
	case "hold":
		return list("leave these `NODES` as they are; may be repeated; '' is none (default: as before, or none)")
	case "timeout":
		return &ucli.DurationFlag{Name: name, Usage: "a node must be healthy within `DURATION`", DefaultText: "as before, or 5m"}
	case "settle":
		return &ucli.DurationFlag{Name: name, Usage: "and must stay healthy for `DURATION`", DefaultText: "as before, or 5s"}
	case "to":
		return &ucli.StringFlag{Name: name, Usage: "the `NODE` that gets the data"}
	case "from":
		return &ucli.StringFlag{Name: name, Usage: "take a copy of the data in the backups of another `APPLICATION`, and keep all definitions"}
	case "snapshot":
		return &ucli.StringFlag{Name: name, Usage: "the number of a backup, or the `ID` of one of its snapshots (default: the latest)"}
	case "accept-size":
		return toggle("agree that the data has shrunk, so that the larger snapshots may expire")
	case "repair":
		return toggle("first repair a repository that has lost files; earlier snapshots then lack the data that the services no longer have")
	case "data-only":
		return toggle("keep the present images and definitions, instead of those that wrote the data")
	case "trust-snapshot":
		return toggle("run the snapshot's definitions and commands even if the cluster does not know them")
	case "accept-incomplete":
		return toggle("restore a dump even if it is empty, lacks roles or loads only in part")
	case "load-timeout":
		return &ucli.DurationFlag{Name: name, DefaultText: "an hour, and another for each GiB", Usage: "the longest `DURATION` for loading a dump"}
	case "restore-timeout":
		return &ucli.DurationFlag{Name: "timeout", DefaultText: "5m or more, by the health checks and the size", Usage: "the services must work on the restored data within `DURATION`"}
	case "undo":
		return toggle("bring back the data and the revision that the last restore has replaced")
	case "revision":
		return &ucli.IntFlag{Name: name, Usage: "with --undo, the `REVISION` of an earlier restore", DefaultText: "the last"}
	case "upgrade-database":
		return &ucli.StringFlag{Name: name, Usage: "stop the application, and load the Postgres of a `SERVICE` into its new major version; the old data is kept"}
	}
	panic("no option is named " + name)
}

// RestoreOptions name those of a restore, apart from the ones that find its files.
func RestoreOptions() []string {
	return []string{"to", "from", "snapshot", "data-only", "trust-snapshot", "accept-incomplete", "load-timeout", "restore-timeout", "undo", "revision", "empty-volumes", "share-data", "split-data", "downgrade", "no-backup"}
}

// Overrides takes the services that each option names.
func Overrides(of func(option string) []string) apps.Overrides {
	return apps.Overrides{
		EmptyVolumes: of("empty-volumes"), ReplaceFiles: of("replace-files"), KeepFiles: of("keep-files"),
		ShareData: of("share-data"), SplitData: of("split-data"), Downgrade: of("downgrade"),
	}
}

// Intent returns what a command line asks for. It spares other roles the refusals of the nodes, for a verb that only an operator may use.
func (c *Command) Intent(ctx *ucli.Context, verb apps.Verb) (apps.Intent, error) {
	i, err := c.intent(ctx, verb)
	if err == nil && (isAboutData(verb) || verb == apps.Restart) {
		_, err = ctl.OperatorAccess(ctx)
	}
	return i, err
}

func isAboutData(verb apps.Verb) bool {
	return slices.Contains([]apps.Verb{apps.Move, apps.Restore, apps.BackUp, apps.RunJob}, verb)
}

// intent reads the options. One that the verb lacks has its zero value.
func (c *Command) intent(ctx *ucli.Context, verb apps.Verb) (apps.Intent, error) {
	i := apps.Intent{
		Verb: verb, Application: ctx.Args().First(), Services: ctx.Args().Tail(), Source: c.Source(ctx),
		Overrides: Overrides(func(option string) []string { return repeated.Of(ctx, option) }),
		DryRun:    ctx.Bool("dry-run"), Yes: ctx.Bool("yes"), NoWait: ctx.Bool("no-wait"), NoBackup: ctx.Bool("no-backup"),
		ChangesEnvFile: ctx.Bool("change-env-file"), AcceptsSize: ctx.Bool("accept-size"), Repairs: ctx.Bool("repair"),
	}
	i.Overrides.Adopt, i.Database = ctx.String("adopt"), ctx.String("upgrade-database")
	if err := takeOldHost(ctx, &i); err != nil {
		return i, err
	}
	if err := ctl.WantOperands(ctx, 1, max(1, ctx.NArg())); err != nil {
		return i, err
	}
	if err := registry.CheckName(i.Application); err != nil {
		return i, cli.Usagef("%w", err)
	}
	switch {
	case verb == apps.Restart:
		i.Timeout = ctx.Duration("timeout")
		return i, nil
	case isAboutData(verb):
		return c.dataIntent(ctx, i)
	case verb == apps.Rollback:
		i.Revision = ctx.Int("to")
		if ctx.IsSet("to") && i.Revision < 1 {
			return i, cli.Usagef("revisions are numbered from 1")
		}
	}
	return withRolloutOptions(ctx, i)
}

func withRolloutOptions(ctx *ucli.Context, i apps.Intent) (apps.Intent, error) {
	for _, name := range RolloutOptions() {
		if !ctx.IsSet(name) {
			continue
		}
		text := ctx.String(name)
		if name == "hold" {
			text = strings.Join(repeated.Of(ctx, name), ",")
		}
		if err := i.Rollout.Set(name, text); err != nil {
			return i, cli.Usagef("--%s: %w", name, err)
		}
	}
	if !ctx.IsSet("selector") {
		return i, nil
	}
	selector, err := rollout.ParseSelector(ctx.String("selector"))
	i.Rollout.Selector = &selector
	return i, err
}

// dataIntent completes the intent of a move, a restore, a backup or a job.
func (c *Command) dataIntent(ctx *ucli.Context, i apps.Intent) (apps.Intent, error) {
	i.Node = ctx.String("to")
	o := &i.Restore
	o.Snapshot, o.DataOnly, o.LoadTimeout = ctx.String("snapshot"), ctx.Bool("data-only"), ctx.Duration("load-timeout")
	o.Timeout = ctx.Duration("timeout")
	o.From, o.TrustsSnapshot, o.AcceptsGaps = ctx.String("from"), ctx.Bool("trust-snapshot"), ctx.Bool("accept-incomplete")
	isAboutSnapshot := slices.ContainsFunc([]string{"snapshot", "from", "to", "data-only", "trust-snapshot", "accept-incomplete", "load-timeout"}, ctx.IsSet)
	namesFile := c.Words.OfNodectl && ctx.IsSet("file") // for appctl, a file only says which application is meant
	switch {
	case i.Verb == apps.Move && i.Node == "":
		return i, cli.Usagef("missing node: give --to NODE")
	case i.Verb == apps.RunJob && len(i.Services) != 1:
		return i, ctl.WantOperands(ctx, 2, 2)
	case ctx.IsSet("load-timeout") && o.LoadTimeout <= 0:
		return i, cli.Usagef("--load-timeout takes a positive duration, such as 12h")
	case ctx.IsSet("timeout") && o.Timeout <= 0:
		return i, cli.Usagef("--timeout takes a positive duration, such as 30m")
	case ctx.IsSet("snapshot") && o.Snapshot == "":
		return i, cli.Usagef("--snapshot takes the number of a backup, or the ID of a snapshot; %s lists them", c.Words.Quote("snapshots", i.Application))
	case ctx.IsSet("from") && o.From == "":
		return i, cli.Usagef("--from takes the name of another application")
	case ctx.Bool("undo") && (len(i.Services) > 0 || isAboutSnapshot || namesFile):
		return i, cli.Usagef("--undo takes back the whole of a restore, so it takes no service, node or file, and no option about a snapshot")
	case ctx.IsSet("revision") && (!ctx.Bool("undo") || ctx.Int("revision") < 1):
		return i, cli.Usagef("--revision goes with --undo, and takes the number that %s shows for a restore", c.Words.Quote("history", i.Application))
	case ctx.Bool("undo"):
		i.Verb, i.Revision = apps.Undo, ctx.Int("revision")
	}
	return i, nil
}
