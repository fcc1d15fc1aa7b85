package appverb

import (
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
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
	all := newFlags()
	return lists.Map(names, func(name string) ucli.Flag {
		if all[name] == nil {
			panic("no option is named " + name)
		}
		return all[name]
	})
}

// ChangeFlags is Flags for a verb that changes something. It adds --dry-run and --yes.
func ChangeFlags(names ...string) []ucli.Flag {
	return Flags(append([]string{"dry-run", "yes"}, names...)...)
}

// listFlag returns an option that may be repeated.
func listFlag(name, usage string) ucli.Flag {
	return &ucli.GenericFlag{Name: name, Value: new(repeated.Values), Usage: usage}
}

// newFlags returns all options that Flags knows. Each has its own value, so no two verbs may share one.
func newFlags() map[string]ucli.Flag {
	return map[string]ucli.Flag{
		"dry-run":   &ucli.BoolFlag{Name: "dry-run", Usage: "only print the plan, with its risks"},
		"yes":       &ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "do not ask; a script needs it where the command would take something away, or cannot undo a step"},
		"no-wait":   &ucli.BoolFlag{Name: "no-wait", Usage: "return when the rollout has begun"},
		"no-backup": &ucli.BoolFlag{Name: "no-backup", Usage: "take no backup before a change that can migrate data"},
		// This is apart from --yes, which every scripted deploy with a migration has.
		"change-env-file":   &ucli.BoolFlag{Name: "change-env-file", Usage: "accept another x-corebox.env-file than at the last deploy"},
		"env-file":          listFlag("env-file", "read Compose's variables from `FILE`; may be repeated (default: .env)"),
		"profile":           listFlag("profile", "enable the Compose services of a `PROFILE`; may be repeated"),
		"file":              &ucli.GenericFlag{Name: "file", Aliases: []string{"f"}, Value: new(repeated.Values), Usage: "the config: a Compose, Butane, Ignition or cloud-config `FILE`, a directory with a Compose file or Quadlet files, or - for standard input; repeat it for Compose's override files; without it, the other options change the config in effect"},
		"files-dir":         &ucli.GenericFlag{Name: "files-dir", Aliases: []string{"d"}, Value: new(ctl.OnePath), Usage: "read Butane's local files, or Compose's relative paths, from `DIR` (default: the config's directory)"},
		"empty-volumes":     listFlag("empty-volumes", "let a Compose `SERVICE` start without its data, on another node or with other mounts; may be repeated"),
		"replace-files":     listFlag("replace-files", "overwrite what a Compose `SERVICE` has written with the project's files; may be repeated"),
		"keep-files":        listFlag("keep-files", "keep what a Compose `SERVICE` has written, although the project's files differ; may be repeated"),
		"share-data":        listFlag("share-data", "let a Compose `SERVICE` write to data that another container writes; may be repeated"),
		"split-data":        listFlag("split-data", "separate a Compose `SERVICE` from others that read or write its data; may be repeated"),
		"downgrade":         listFlag("downgrade", "start a Compose `SERVICE`'s earlier image on data that a later one has written; may be repeated"),
		"adopt":             &ucli.StringFlag{Name: "adopt", Usage: "take over the data of a `PROJECT` that 'docker compose up' runs, or of a deleted group; ssh://HOST[/PROJECT] moves it in from another host"},
		"rehearse":          &ucli.BoolFlag{Name: "rehearse", Usage: "with --adopt ssh://HOST, start the project there again after its data is copied"},
		"selector":          &ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes, by `LABELS` such as role=web,zone!=a; may be repeated; '' is all (default: as before, or all)"},
		"parallel":          &ucli.IntFlag{Name: "parallel", Usage: "change `N` nodes at a time", DefaultText: "as before, or 1"},
		"canary":            &ucli.StringFlag{Name: "canary", Usage: "first change `N` nodes, or N% of them, none of which may fail", DefaultText: "as before, or 0"},
		"soak":              &ucli.DurationFlag{Name: "soak", Usage: "the canaries must stay healthy for `DURATION` before other nodes change", DefaultText: "as before, or 0s"},
		"batch":             &ucli.StringFlag{Name: "batch", Usage: "instead of --parallel, change `N` nodes, or N% of them, and wait for all before the next", DefaultText: "as before, or no batches"},
		"by-label":          &ucli.StringFlag{Name: "by-label", Usage: "finish the nodes with one value of the label `KEY` before the next; '' is none", DefaultText: "as before, or none"},
		"max-failures":      &ucli.StringFlag{Name: "max-failures", Usage: "go on unless more than `N` nodes, or N% of them, fail", DefaultText: "as before, or 0"},
		"hold":              listFlag("hold", "leave these `NODES` as they are; may be repeated; '' is none (default: as before, or none)"),
		"timeout":           &ucli.DurationFlag{Name: "timeout", Usage: "a node must be healthy within `DURATION`", DefaultText: "as before, or 5m"},
		"settle":            &ucli.DurationFlag{Name: "settle", Usage: "and must stay healthy for `DURATION`", DefaultText: "as before, or 5s"},
		"to":                &ucli.StringFlag{Name: "to", Usage: "the `NODE` that gets the data"},
		"from":              &ucli.StringFlag{Name: "from", Usage: "take a copy of the data in the backups of another `APPLICATION`, and keep all definitions"},
		"snapshot":          &ucli.StringFlag{Name: "snapshot", Usage: "the number of a backup, or the `ID` of one of its snapshots (default: the latest)"},
		"accept-size":       &ucli.BoolFlag{Name: "accept-size", Usage: "agree that the data has shrunk, so that the larger snapshots may expire"},
		"repair":            &ucli.BoolFlag{Name: "repair", Usage: "first repair a repository that has lost files; earlier snapshots then lack the data that the services no longer have"},
		"data-only":         &ucli.BoolFlag{Name: "data-only", Usage: "keep the present images and definitions, instead of those that wrote the data"},
		"trust-snapshot":    &ucli.BoolFlag{Name: "trust-snapshot", Usage: "run the snapshot's definitions and commands even if the cluster does not know them"},
		"accept-incomplete": &ucli.BoolFlag{Name: "accept-incomplete", Usage: "restore a dump even if it is empty, lacks roles or loads only in part"},
		"load-timeout":      &ucli.DurationFlag{Name: "load-timeout", DefaultText: "an hour, and another for each GiB", Usage: "the longest `DURATION` for loading a dump"},
		"restore-timeout":   &ucli.DurationFlag{Name: "timeout", DefaultText: "5m or more, by the health checks and the size", Usage: "the services must work on the restored data within `DURATION`"},
		"undo":              &ucli.BoolFlag{Name: "undo", Usage: "bring back the data and the revision that the last restore has replaced"},
		"revision":          &ucli.IntFlag{Name: "revision", Usage: "with --undo, the `REVISION` of an earlier restore", DefaultText: "the last"},
		"upgrade-database":  &ucli.StringFlag{Name: "upgrade-database", Usage: "stop the application, and load the Postgres of a `SERVICE` into its new major version; the old data is kept"},
	}
}

// RestoreOptions name those of a restore, apart from the ones that find its files.
func RestoreOptions() []string {
	return []string{"to", "from", "snapshot", "data-only", "trust-snapshot", "accept-incomplete", "load-timeout", "restore-timeout", "undo", "revision", "empty-volumes", "share-data", "split-data", "downgrade", "no-backup"}
}

// Overrides takes the services that each option names.
func Overrides(of func(option string) []string) project.Consents {
	return project.Consents{
		EmptyVolumes: of("empty-volumes"), ReplaceFiles: of("replace-files"), KeepFiles: of("keep-files"),
		ShareData: of("share-data"), SplitData: of("split-data"), Downgrade: of("downgrade"),
	}
}

// Intent returns what a command line asks for. It spares other roles the refusals of the nodes, for a verb that only an operator may use.
func (c *Command) Intent(ctx *ucli.Context, verb plan.Verb) (plan.Intent, error) {
	i, err := c.intent(ctx, verb)
	if err == nil && (isAboutData(verb) || verb == plan.Restart) {
		_, err = ctl.OperatorAccess(ctx)
	}
	return i, err
}

func isAboutData(verb plan.Verb) bool {
	return slices.Contains([]plan.Verb{plan.Move, plan.Restore, plan.BackUp, plan.RunJob}, verb)
}

// intent reads the options. One that the verb lacks has its zero value.
func (c *Command) intent(ctx *ucli.Context, verb plan.Verb) (plan.Intent, error) {
	i := plan.Intent{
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
	case verb == plan.Restart:
		i.Timeout = ctx.Duration("timeout")
		return i, nil
	case isAboutData(verb):
		return c.dataIntent(ctx, i)
	case verb == plan.Rollback:
		i.Revision = ctx.Int("to")
		if ctx.IsSet("to") && i.Revision < 1 {
			return i, cli.Usagef("revisions are numbered from 1")
		}
	}
	return withRolloutOptions(ctx, i)
}

func withRolloutOptions(ctx *ucli.Context, i plan.Intent) (plan.Intent, error) {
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
func (c *Command) dataIntent(ctx *ucli.Context, i plan.Intent) (plan.Intent, error) {
	i.Node = ctx.String("to")
	o := &i.Restore
	o.Snapshot, o.DataOnly, o.LoadTimeout = ctx.String("snapshot"), ctx.Bool("data-only"), ctx.Duration("load-timeout")
	o.Timeout = ctx.Duration("timeout")
	o.From, o.TrustsSnapshot, o.AcceptsGaps = ctx.String("from"), ctx.Bool("trust-snapshot"), ctx.Bool("accept-incomplete")
	isAboutSnapshot := slices.ContainsFunc([]string{"snapshot", "from", "to", "data-only", "trust-snapshot", "accept-incomplete", "load-timeout"}, ctx.IsSet)
	namesFile := c.Words.OfNodectl && ctx.IsSet("file") // for appctl, a file only says which application is meant
	switch {
	case i.Verb == plan.Move && i.Node == "":
		return i, cli.Usagef("missing node: give --to NODE")
	case i.Verb == plan.RunJob && len(i.Services) != 1:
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
		i.Verb, i.Revision = plan.Undo, ctx.Int("revision")
	}
	return i, nil
}
