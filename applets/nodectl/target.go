package nodectl

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// A clusterTarget is the cluster that one command is about.
type clusterTarget struct {
	contexts.Context
	access func() (local.Access, error)
}

type clusterTargetKey struct{}

func contextFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "context", Usage: "use the context `NAME` instead of the current one [$" + contexts.NameVariable + "]"}
}

// withContexts gives --context to each verb that has credentialsFlag.
func withContexts(c *cli.Call, app *ucli.App) {
	addContexts(c, "", app.Commands)
	// As in docker, the option may come first. The arguments of exec and run are not rearranged otherwise.
	verb := 0
	switch {
	case len(c.Args) > 2 && c.Args[0] == "--context":
		verb = 2
	case len(c.Args) > 1 && strings.HasPrefix(c.Args[0], "--context="):
		verb = 1
	}
	if verb > 0 && (c.Args[verb] == "exec" || c.Args[verb] == "run") {
		c.Args = slices.Concat(c.Args[verb:verb+1], c.Args[:verb], c.Args[verb+1:])
	}
}

func addContexts(c *cli.Call, parent string, commands []*ucli.Command) {
	for _, command := range commands {
		verb, action := parent+command.Name, command.Action
		if verb == "context" {
			continue
		}
		addContexts(c, verb+" ", command.Subcommands)
		at := slices.IndexFunc(command.Flags, func(f ucli.Flag) bool { return f.Names()[0] == "credentials" })
		if at < 0 {
			continue
		}
		command.Flags = slices.Insert(slices.Clone(command.Flags), at, contextFlag())
		if slices.Contains([]string{"group set", "group diff", "group restore", "group snapshots", "apply"}, verb) {
			command.Flags = slices.Insert(command.Flags, at, buildOnFlag())
		}
		command.Action = func(ctx *ucli.Context) error {
			for _, noCluster := range []string{"local", "new"} { // of services and ticket
				if err := exclusive(ctx, noCluster, "context"); err != nil {
					return err
				}
				if ctx.Bool(noCluster) {
					return action(ctx)
				}
			}
			return onCluster(c, ctx, ctx.String("context"), !readOnly(verb, ctx), action)
		}
	}
}

// readOnly reports whether a command is known to change nothing.
func readOnly(verb string, ctx *ucli.Context) bool {
	switch verb[strings.LastIndex(verb, " ")+1:] {
	case "nodes", "problems", "ps", "logs", "services", "render", "locks", "list", "status", "show", "history", "snapshots":
		return true
	}
	return ctx.Bool("list")
}

// hasCredentialsOption tells the option from its variable, which the parser does not, and from a word in the command of exec or run.
func hasCredentialsOption(c *cli.Call, ctx *ucli.Context) bool {
	count := func(args []string) int {
		isOther := func(arg string) bool { return !strings.HasPrefix(arg+"=", "--credentials=") }
		return len(slices.DeleteFunc(slices.Clone(args), isOther))
	}
	return count(c.Args) > count(ctx.Args().Slice())
}

// onCluster runs an action for the context with a name or, if that is empty, for the cluster that
// --credentials, the environment or the current context selects. Within the action, the option
// credentials is that cluster's directory, and empty only for this node's own access.
func onCluster(c *cli.Call, ctx *ucli.Context, name string, announce bool, action ucli.ActionFunc) error {
	// A script's unset variable must not select the current context.
	if ctx.IsSet("context") && ctx.String("context") == "" {
		return cli.Usagef("--context needs a name")
	}
	dir := ctx.String("credentials")
	isOption := hasCredentialsOption(c, ctx)
	if isOption && ctx.IsSet("credentials") && dir == "" && name == "" {
		name = contexts.Default
	}
	if !isOption && dir == os.Getenv(contexts.DirVariable) {
		dir = ""
	}
	selected, err := contexts.Select(name, dir)
	if err != nil {
		return err
	}
	if selected.Dir != ctx.String("credentials") {
		if err := ctx.Set("credentials", selected.Dir); err != nil {
			return err
		}
	}
	// Scripts that use a directory of credentials get the output that they were written for.
	isNamed := selected.Name != "" || (selected.Dir != "" && term.IsTerminal(int(os.Stderr.Fd())))
	disconnect := func() {}
	defer func() { disconnect() }()
	connect := func() (local.Access, error) {
		if announce && isNamed {
			_, _ = fmt.Fprintf(c.Err, "cluster: %s\n", selected) // there is nowhere else to say it
		}
		conn, err := selected.Connect(ctx.Context, func(text string) { _, _ = fmt.Fprintf(c.Err, "%s: warning: %s\n", c.Name, text) })
		if err != nil {
			return local.Access{}, err
		}
		disconnect = conn.Close
		return conn.Access, nil
	}
	ctx.Context = context.WithValue(ctx.Context, clusterTargetKey{}, clusterTarget{selected, sync.OnceValues(connect)})
	if ctx.IsSet("build-on") {
		return withEngineOf(ctx, ctx.String("build-on"), action)
	}
	return action(ctx)
}

// selectedCluster returns the zero value for this node's own access.
func selectedCluster(ctx *ucli.Context) contexts.Context {
	target, _ := ctx.Context.Value(clusterTargetKey{}).(clusterTarget)
	return target.Context
}

// findAccess returns the way to the command's cluster. Its first call connects.
func findAccess(ctx *ucli.Context) (local.Access, error) {
	if selectedCluster(ctx).Dir == "" {
		return local.FindRoot().FindAccess(ctx.String("credentials"))
	}
	return ctx.Context.Value(clusterTargetKey{}).(clusterTarget).access()
}
