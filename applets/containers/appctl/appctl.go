// Package appctl deploys and operates Compose applications, on the workstation or in a shell on a node. Its verbs find a project, and then pass an intent to
// package apps. They take the application's name as their first operand, which inProject supplies.
package appctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// verbs has the state that the verbs share during one call.
type verbs struct {
	*appverb.Command
	project project.Identity // known once a verb has begun
	// reminder returns the command's last line, or "". It is nil until a verb has begun on a terminal.
	reminder func(failure error) string
}

// Run is the applet. applets lists the applets of a node's image.
func Run(c *cli.Call, applets cli.Table) error {
	a := newVerbs(c, applets)
	app := a.app()
	c.Args = verb.OptionsAnywhere(app, respell(verbFirst(c.Args)), "exec", "run")
	if typed := cmp.Or(c.Args...); composeVerb(typed) != "" {
		return cli.Usagef("unknown command %s: did you mean 'appctl %s'?", typed, composeVerb(typed))
	}
	err := ctl.ExplainHost(verb.Run(c, app))
	if unknown, is := errors.AsType[records.UnknownError](err); is {
		err = fmt.Errorf("no application is named %q; 'appctl ls' lists them, and 'appctl deploy' creates one", string(unknown))
	}
	return a.remind(err)
}

func newVerbs(c *cli.Call, applets cli.Table) *verbs {
	a := &verbs{Command: appverb.New(c, applets, apps.Words{})}
	a.Source = a.projectFiles
	return a
}

func (a *verbs) app() *ucli.App {
	app := &ucli.App{
		Usage:       "Deploy and operate Compose applications on a cluster",
		Description: "appctl deploy\nappctl logs -f web\nappctl -p shop status",
		Commands: slices.Concat(
			ctl.Section("Change", a.changeCommands()),
			ctl.Section("Inspect", append(a.inspectCommands(), a.copyCommand(), a.forwardCommand(), a.exportCommand())),
			ctl.Section("Data", a.dataCommands()),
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
	ctl.NameEvents("", app.Commands)
	return app
}

// without returns some options, less the options with some names and less --credentials, which all verbs get.
func without(flags []ucli.Flag, names ...string) []ucli.Flag {
	return slices.DeleteFunc(flags, func(f ucli.Flag) bool { return f.Names()[0] == "credentials" || slices.Contains(names, f.Names()[0]) })
}
