package appctl

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// projectFlags are the options that `docker compose` takes before its verb.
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

// inProject runs an action on the project's cluster, with the project's name before the operands.
func (a *verbs) inProject(action ucli.ActionFunc) ucli.ActionFunc {
	return func(ctx *ucli.Context) (err error) {
		if slices.Contains(repeated.Of(ctx, "file"), "-") {
			return cli.Usagef("cannot read a project from standard input; save it as a file")
		}
		if ctx.Command.Name == "logs" && ctx.Bool("follow") && slices.ContainsFunc(ctx.Args().Slice(), isYAML) {
			return cli.Usagef("after logs, -f means --follow; name a Compose file with --file")
		}
		a.project, err = catalog.Identify(ctx.Context, a.projectFiles(ctx))
		if err != nil && ctx.Command.Name != "deploy" { // the file may name another cluster
			return fmt.Errorf("%w; outside the project's directory, 'appctl -p NAME %s' needs no file", err, ctx.Command.Name)
		}
		if err != nil {
			return err
		}
		name, err := a.applicationName(ctx)
		if err != nil {
			return err
		}
		isReadOnly := slices.Contains([]string{"ls", "status", "logs", "history", "snapshots", "export"}, ctx.Command.Name) || ctx.Bool("show-password")
		cluster := cmp.Or(ctx.String("context"), a.project.Context)
		isElsewhere := cluster != a.project.Context && !isReadOnly || ctl.HasCredentialsOption(a.Call, ctx)
		if a.project.Context != "" && isElsewhere {
			return fmt.Errorf("the project is for the context %s; leave --context and --credentials out, or add an override file with another x-corebox.context", a.project.Context)
		}
		a.Words.Context, a.Words.Project = cluster, projectOptions(ctx)
		a.prepareReminder(ctx, name)
		if ctx.Bool("expire") { // which asks no cluster
			return action(ctl.WithOperands(ctx, append([]string{name}, ctx.Args().Slice()...)...))
		}
		return ctl.OnCluster(a.Call, ctx, cluster, false, func(ctx *ucli.Context) error {
			if !isReadOnly && !slices.Contains([]string{"exec", "run", "cp", "forward"}, ctx.Command.Name) {
				a.announce(ctx)
			}
			return action(ctl.WithOperands(ctx, append([]string{name}, ctx.Args().Slice()...)...))
		})
	}
}

func isYAML(name string) bool {
	return strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml")
}

func (a *verbs) announce(ctx *ucli.Context) {
	cluster := "that of this node"
	if selected := ctl.SelectedCluster(ctx); selected.Dir != "" {
		cluster = selected.String()
	}
	if ctx.String("output") != "json" {
		a.Sayf("cluster: %s", cluster)
	}
}

// applicationName is empty for a verb that is about the whole cluster.
func (a *verbs) applicationName(ctx *ucli.Context) (string, error) {
	name := cmp.Or(a.project.Name, os.Getenv("COMPOSE_PROJECT_NAME"))
	switch {
	case ctx.IsSet("project-name") && ctx.Command.Name == "backups" && !ctx.Bool("show-password"):
		return "", cli.Usagef("the setting is for all applications, so -p goes only with --show-password")
	case ctx.IsSet("project-name"):
		name = ctx.String("project-name")
	case ctx.Command.Name == "ls", ctx.Command.Name == "https", ctx.Bool("all"), ctx.Command.Name == "backups" && !ctx.Bool("show-password"):
		return "", nil
	case name == "" && len(a.project.Files) > 0:
		return "", cli.Usagef("the project's name has no letter from a to z, and no digit; choose another with -p, or with 'name:' in the Compose file")
	case name == "" && ctx.IsSet("adopt"):
		return "", cli.Usagef("there is no compose.yaml here or above; copy the project's Compose file and its .env here, without its data")
	case name == "":
		return "", cli.Usagef("there is no compose.yaml here or above; go to the project's directory, or give -f FILE or -p NAME")
	}
	name = strings.ReplaceAll(name, "_", "-") // it becomes part of DNS names
	if err := registry.CheckName(name); err != nil {
		return "", cli.Usagef("%w; choose another with -p, or with 'name:' in the Compose file", err)
	}
	return name, nil
}

// projectFiles finds them as Compose does. A tag of a service with data is resolved again only with --pull.
func (a *verbs) projectFiles(ctx *ucli.Context) apps.Source {
	s := a.NamedFiles(ctx)
	s.Pull, s.SparesData = ctx.Bool("pull"), !ctx.Bool("pull")
	s.Dir = ctx.String("project-directory")
	if names := os.Getenv("COMPOSE_ENV_FILES"); names != "" && len(s.EnvFiles) == 0 {
		s.EnvFiles = strings.Split(names, ",")
	}
	if len(a.project.Files) > 0 {
		s.Files = a.project.Files
	}
	return s
}

// projectOptions returns the options that were typed, so that the advice to deploy means the same project.
func projectOptions(ctx *ucli.Context) (words []string) {
	add := func(option string, values ...string) {
		for _, value := range values {
			if value != "" {
				words = append(words, option, quote.Needed(value))
			}
		}
	}
	add("-f", repeated.Of(ctx, "file")...)
	add("-p", ctx.String("project-name"))
	add("--project-directory", ctx.String("project-directory"))
	add("--env-file", repeated.Of(ctx, "env-file")...)
	return words
}
