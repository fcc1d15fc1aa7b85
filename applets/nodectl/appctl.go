package nodectl

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cli/verb"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/overview"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// The files app*.go are the applet appctl. Its verbs find a project, and then run the code of nodectl group, which
// takes the project's name as its first operand.

// appVerbs are the verbs of appctl.
type appVerbs struct {
	groupVerbs
	project group.Identity // known once a verb has begun
	name    string         // likewise; empty for a verb that is about the whole cluster
	cluster string         // the context, if the command or the project names one
}

// RunApp is the applet appctl. applets are those of a node's image.
func RunApp(c *cli.Call, applets cli.Table) error {
	a := &appVerbs{groupVerbs: groupVerbs{configVerbs: configVerbs{Call: c}}}
	for _, applet := range applets {
		a.applets = append(a.applets, applet.Name)
	}
	a.app = a
	groups := a.commands()[0]
	app := &ucli.App{
		Usage:       "Deploy and operate Compose applications on a cluster",
		Description: "appctl deploy\nappctl logs -f web\nappctl -p shop status",
		Commands: slices.Concat(
			ctl.Section("Change", a.changeCommands(groups)),
			ctl.Section("Inspect", a.inspectCommands(groups)),
			ctl.Section("Data", a.storageCommands(groups)),
		),
	}
	for _, command := range app.Commands {
		command.Flags = slices.Concat(command.Flags, projectFlags(command.Name), []ucli.Flag{ctl.ContextFlag(), ctl.CredentialsFlag()})
		if !slices.ContainsFunc(command.Flags, func(f ucli.Flag) bool { return f.Names()[0] == "profile" }) { // it covers all that are deployed
			command.Flags = append(command.Flags, &ucli.GenericFlag{Name: "profile", Value: new(repeated.Values), Hidden: true})
		}
		command.Action = a.inProject(command.Action)
	}
	ctl.RefuseOperands(app.Commands)
	c.Args = verb.OptionsAnywhere(app, respell(verbFirst(c.Args)), "exec", "run")
	if typed := cmp.Or(c.Args...); composeVerb(typed) != "" {
		return cli.Usagef("unknown command %s: did you mean 'appctl %s'?", typed, composeVerb(typed))
	}
	err := ctl.ExplainHost(verb.Run(c, app))
	if unknown, is := errors.AsType[group.UnknownError](err); is {
		err = fmt.Errorf("no application is named %q; 'appctl ls' lists them, and 'appctl deploy' creates one", string(unknown))
	}
	if err != nil {
		return rewordedError{err, a.reword(err.Error())}
	}
	return nil
}

// composeVerb returns the counterpart of a verb that only `docker compose` has, or "".
func composeVerb(name string) string {
	return map[string]string{"up": "deploy", "down": "rm", "ps": "status", "stats": "status", "pull": "deploy --pull"}[name]
}

// A rewordedError keeps the exit status of its cause.
type rewordedError struct {
	cause error
	text  string
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }

func (g groupVerbs) reword(message string) string {
	if g.app == nil {
		return message
	}
	message = overview.Reword(message, g.app.name)
	if g.app.cluster == "" {
		return message
	}
	return strings.ReplaceAll(message, "'appctl ", "'appctl --context "+g.app.cluster+" ") // or the advice would act on the current one
}

func (a *appVerbs) changeCommands(groups *ucli.Command) []*ucli.Command {
	dryRun := &ucli.BoolFlag{Name: "dry-run", Usage: "only print the plan"}
	to := &ucli.IntFlag{Name: "to", Usage: "the `REVISION`", DefaultText: "what ran before the last deploy"}
	return []*ucli.Command{{
		Name: "deploy", Usage: "Print the plan for the project, and roll it out", Description: "appctl deploy\nappctl deploy -f compose.yaml -f production.yaml --yes",
		Flags: append([]ucli.Flag{
			yesFlag(), dryRun,
			&ucli.BoolFlag{Name: "pull", Usage: "resolve all tags again, also those of services with data"},
			&ucli.StringFlag{Name: "node", Usage: "run a project without placement on the node `NAME` (default: as before, or one with few groups)"},
			ctl.BuildOnFlag(), changeEnvFileFlag(),
		}, borrowFlags(groups.Command("set"), "selector", "no-wait")...),
		Action: a.propose(a.fromProject),
	}, {
		Name: "rollback", ArgsUsage: "[REVISION]", Usage: "Roll out an earlier revision again", Description: "appctl rollback\nappctl rollback 3",
		Flags: append([]ucli.Flag{yesFlag(), dryRun, to}, borrowFlags(groups.Command("rollback"), "no-wait", "to")...), Action: a.propose(fromHistory),
	}, {
		Name: "stop", ArgsUsage: "[SERVICE...]", Usage: "Stop services until the next start or deploy", Description: "appctl stop",
		Flags: []ucli.Flag{yesFlag()}, Action: a.adjust(stopping),
	}, {
		Name: "start", ArgsUsage: "[SERVICE...]", Usage: "Start services that do not run", Description: "appctl start", Action: a.adjust(starting),
	}, {
		Name: "restart", ArgsUsage: "[SERVICE...]", Usage: "Restart services, on one node after the other", Description: "appctl restart web",
		Flags: []ucli.Flag{ctl.TimeoutFlag(5 * time.Minute)}, Action: a.withCatalog(a.restart),
	}, {
		Name: "scale", ArgsUsage: "SERVICE=NUMBER...", Usage: "Set the number of containers on each node, until the next deploy", Description: "appctl scale web=3",
		Flags: []ucli.Flag{yesFlag()}, Action: a.adjust(scaling),
	}, {
		Name: "rm", Usage: "Remove the application, and keep its data", Description: "appctl rm", Flags: []ucli.Flag{yesFlag()}, Action: a.withCatalog(a.remove),
	}, a.httpsCommand()}
}

func (a *appVerbs) inspectCommands(groups *ucli.Command) []*ucli.Command {
	sessions := ctl.SessionCommands()
	return []*ucli.Command{{
		Name: "ls", Usage: "List the cluster's applications", Description: "appctl ls", Flags: []ucli.Flag{ctl.FormatFlag()}, Action: a.listApplications,
	}, {
		Name: "status", Usage: "Show what each service does; fails if the application does not work", Description: "appctl status -o json",
		Flags: []ucli.Flag{ctl.FormatFlag()}, Action: named(a.showStatus),
	}, {
		Name: "logs", ArgsUsage: "[SERVICE...]", Usage: "Print the logs of all containers, merged by time", Description: "appctl logs --since 10m\nappctl logs -f web worker",
		Flags: append(borrowFlags(&ucli.Command{Flags: ctl.LogsFlags()}, "unit", "container", "lines"),
			&ucli.IntFlag{Name: "lines", Aliases: []string{"n", "tail"}, Value: 100, DefaultText: "100; all with --since", Usage: "the newest `NUMBER` of lines of each container, up to 10000 on a node"},
			&ucli.BoolFlag{Name: "timestamps", Aliases: []string{"t"}, Hidden: true}, // each line has one
			&ucli.BoolFlag{Name: "no-color", Hidden: true},                           // and no colour
			ctl.FormatFlag(), ctl.TimeoutFlag(30*time.Second)),
		Action: a.logs,
	}, {
		Name: "history", Usage: "List the revisions", Description: "appctl history", Flags: []ucli.Flag{ctl.FormatFlag()}, Action: groups.Command("history").Action,
	}, {
		Name: "exec", ArgsUsage: "SERVICE [COMMAND [ARG...]]", Usage: "Run a command, or /bin/sh, in a container of a service", Description: "appctl exec db psql",
		Flags: borrowFlags(sessions[0]), Action: inService,
	}, {
		Name: "run", ArgsUsage: "SERVICE [COMMAND [ARG...]]", Usage: "Run a command in a one-off container of a service", Description: "appctl run web ./manage createsuperuser",
		Flags:  append(borrowFlags(sessions[1]), &ucli.BoolFlag{Name: "rm", Hidden: true}, &ucli.BoolFlag{Name: "no-deps", Hidden: true}), // both always hold
		Action: inService,
	}, {
		Name: "run-job", ArgsUsage: "SERVICE", Usage: "Run a service that has a schedule now", Description: "appctl run-job report", Action: groups.Command("run-job").Action,
	}}
}

// projectFlags are those that `docker compose` takes before its verb.
func projectFlags(verbName string) []ucli.Flag {
	file := &ucli.GenericFlag{Name: "file", Value: new(repeated.Values), Usage: "the Compose `FILE`; repeat it for override files (default: compose.yaml, here or above)"}
	if verbName != "logs" { // where -f follows
		file.Aliases = []string{"f"}
	}
	return []ucli.Flag{
		file,
		&ucli.StringFlag{Name: "project-name", Aliases: []string{"p"}, Usage: "the application's `NAME` (default: as in Compose)"},
		&ucli.StringFlag{Name: "project-directory", Usage: "where relative paths begin, as a `DIR` (default: that of the first file)"},
		&ucli.GenericFlag{Name: "env-file", Value: new(repeated.Values), Usage: "read variables from `FILE`; may be repeated (default: .env)"},
	}
}

// borrowFlags returns the options of a verb of nodectl, without those that all verbs of appctl have.
func borrowFlags(command *ucli.Command, except ...string) []ucli.Flag {
	except = append(except, "file", "files-dir", "env-file", "credentials")
	return slices.DeleteFunc(slices.Clone(command.Flags), func(f ucli.Flag) bool { return slices.Contains(except, f.Names()[0]) })
}

// verbFirst puts the project's options behind the verb. Before it, -f always names a file.
func verbFirst(args []string) []string {
	known := []string{"-f", "--file", "-p", "--project-name", "--project-directory", "--env-file", "--profile", "--context", "--credentials"}
	var options []string
	for rest := args; len(rest) > 0; rest = rest[1:] {
		name, value, hasValue := strings.Cut(rest[0], "=")
		if !strings.HasPrefix(name, "-") {
			return slices.Concat(rest[:1], options, rest[1:])
		}
		if !slices.Contains(known, name) || len(rest) == 1 {
			break
		}
		if !hasValue {
			value, rest = rest[1], rest[1:]
		}
		if name == "-f" {
			name = "--file"
		}
		options = append(options, name+"="+value)
	}
	return args
}

// respell replaces the values that only `docker compose` gives to an option. The verb comes first.
func respell(args []string) []string {
	spellings := map[string]string{
		"logs --tail=all": fmt.Sprint("--tail=", ctl.MaxLogLines), "logs -n=all": fmt.Sprint("-n=", ctl.MaxLogLines), "deploy --pull=always": "--pull",
	}
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		for end := i + 1; end <= min(i+2, len(args)); end++ {
			if ours, found := spellings[args[0]+" "+strings.Join(args[i:end], "=")]; found {
				args = slices.Replace(args, i, end, ours)
			}
		}
	}
	return args
}

// inProject runs an action on the project's cluster, with the project's name before the operands.
func (a *appVerbs) inProject(action ucli.ActionFunc) ucli.ActionFunc {
	return func(ctx *ucli.Context) (err error) {
		if slices.Contains(repeated.Of(ctx, "file"), "-") {
			return cli.Usagef("cannot read a project from standard input; save it as a file")
		}
		if ctx.Command.Name == "logs" && ctx.Bool("follow") && slices.ContainsFunc(ctx.Args().Slice(), isYAML) {
			return cli.Usagef("after logs, -f means --follow; name a Compose file with --file")
		}
		a.project, err = a.projectSource(ctx).Identify(ctx.Context)
		if err != nil && ctx.Command.Name != "deploy" { // the file may name another cluster
			return fmt.Errorf("%w; outside the project's directory, 'appctl -p NAME %s' needs no file", err, ctx.Command.Name)
		}
		if err != nil {
			return err
		}
		a.name, err = a.applicationName(ctx)
		if err != nil {
			return err
		}
		isReadOnly := slices.Contains([]string{"ls", "status", "logs", "history", "snapshots"}, ctx.Command.Name)
		cluster := cmp.Or(ctx.String("context"), a.project.Context)
		isElsewhere := cluster != a.project.Context && !isReadOnly || ctl.HasCredentialsOption(a.Call, ctx)
		if a.project.Context != "" && isElsewhere {
			return fmt.Errorf("the project is for the context %s; leave --context and --credentials out, or add an override file with another x-corebox.context", a.project.Context)
		}
		a.cluster = cluster
		return ctl.OnCluster(a.Call, ctx, cluster, false, func(ctx *ucli.Context) error {
			if !isReadOnly && ctx.Command.Name != "exec" && ctx.Command.Name != "run" {
				a.announce(ctx)
			}
			return action(ctl.WithOperands(ctx, append([]string{a.name}, ctx.Args().Slice()...)...))
		})
	}
}

func isYAML(name string) bool {
	return strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml")
}

func (a *appVerbs) announce(ctx *ucli.Context) {
	cluster := "that of this node"
	if selected := ctl.SelectedCluster(ctx); selected.Dir != "" {
		cluster = selected.String()
	}
	if ctx.String("output") != "json" {
		a.say("cluster: %s", cluster)
	}
}

// applicationName is empty for a verb that is about the whole cluster.
func (a *appVerbs) applicationName(ctx *ucli.Context) (string, error) {
	name := cmp.Or(a.project.Name, os.Getenv("COMPOSE_PROJECT_NAME"))
	switch {
	case ctx.IsSet("project-name"):
		name = ctx.String("project-name")
	case ctx.Command.Name == "ls", ctx.Command.Name == "https", ctx.Bool("all"):
		return "", nil
	case name == "" && len(a.project.Files) > 0:
		return "", cli.Usagef("the project's name has no letter from a to z, and no digit; choose another with -p, or with 'name:' in the Compose file")
	case name == "":
		return "", cli.Usagef("there is no compose.yaml here or above; go to the project's directory, or give -f FILE or -p NAME")
	}
	name = strings.ReplaceAll(name, "_", "-") // it becomes part of DNS names
	if err := registry.CheckName(name); err != nil {
		return "", cli.Usagef("%w; choose another with -p, or with 'name:' in the Compose file", err)
	}
	return name, nil
}

func (a *appVerbs) projectSource(ctx *ucli.Context) group.Source {
	s := a.source(ctx)
	s.Dir = ctx.String("project-directory")
	if names := os.Getenv("COMPOSE_ENV_FILES"); names != "" && len(s.EnvFiles) == 0 {
		s.EnvFiles = strings.Split(names, ",")
	}
	if len(a.project.Files) > 0 {
		s.Files = a.project.Files
	}
	return s
}

// withCatalog is for a verb that needs an application which exists.
func (a *appVerbs) withCatalog(action func(*ucli.Context, *clientv3.Client, *group.Catalog) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		return ctl.WithStore(ctx, func(store *clientv3.Client) error {
			c, err := a.open(ctx, store)
			if err != nil {
				return ctl.ExplainStore(ctx, err)
			}
			if err := requireApplication(c, ctx.Args().First()); err != nil {
				return err
			}
			return ctl.ExplainStore(ctx, action(ctx, store, c))
		})
	}
}

// requireApplication keeps appctl from the groups that configure nodes.
func requireApplication(c *group.Catalog, name string) error {
	history, _, err := c.History(name)
	if err != nil {
		return err
	}
	for _, r := range slices.Backward(append(slices.Clone(history.Revisions), c.InEffect(name))) {
		if len(r.Services) > 0 {
			return nil
		}
		if r.Digest != "" {
			break
		}
	}
	return group.UnknownError(name)
}

func inService(ctx *ucli.Context) error {
	if ctx.NArg() < 2 {
		return cli.Usagef("missing operand: name a service; 'appctl status' lists them")
	}
	operands := ctx.Args().Tail()
	operands[0] = ctx.Args().First() + "/" + operands[0]
	return ctl.RunSession(ctl.WithOperands(ctx, operands...))
}
