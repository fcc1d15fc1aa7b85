//go:build client

package nodectl

import (
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/linuxonly"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
)

// Run runs one of the verbs that work from a workstation. applets are those of a node's image.
func Run(c *cli.Call, applets cli.Table) error {
	config := configVerbs{c, ctl.AppletNames(applets)}
	app := &ucli.App{
		Usage:       "Install servers, manage a cluster, and check configs",
		Description: "nodectl nodes --credentials ./alice\nnodectl config check web.bu",
		Commands: slices.Concat(
			ctl.Section("Configs", []*ucli.Command{config.command()}),
			ctl.Section("Cluster", clusterCommands(c), installCommands(c, applets), []*ucli.Command{loginsCommand(c, applets), replaceCommand(c, applets), upgradeCommand(c)}),
			ctl.Section("Workloads", groupCommands(c, applets), []*ucli.Command{kubernetesCommand(c, applets)},
				discoveryCommands(c), lockCommands(c), secretCommands(c), inspectCommands(c), ctl.SessionCommands()),
		),
	}
	linuxonly.Refuse(app, "log in to the node, and run it there",
		"status", "health", "reset", "template", "fsck", "grow", "kernel-arguments", "firewall", "rescue", "state", "scrub", "mirror", "report",
		"init", "join", "leave", "cluster", "recover", "secret wait", "services register", "services deregister", "services --local",
		"config show", "config diff", "config apply", "config confirm", "config revert",
		"drain-for-shutdown", "prepare-dns", "guard-lock")
	linuxonly.Refuse(app, "it needs the whole corebox, on a node or another Linux host", "netboot")
	linuxonly.Refuse(app, "it needs a clone on a Linux workstation", "upgrade-timer")
	withContexts(c, app)
	ctl.RefuseOperands(app.Commands)
	ctl.NameEvents("", app.Commands)
	c.Args = verb.OptionsAnywhere(app, c.Args, "exec", "run")
	return ctl.ExplainHost(verb.Run(c, app))
}

// The shared tables name these, and Run keeps them from being called.

func (clusterVerbs) init(*ucli.Context) error                   { return errNoNode }
func (clusterVerbs) join(*ucli.Context) error                   { return errNoNode }
func (clusterVerbs) leave(*ucli.Context) error                  { return errNoNode }
func (clusterVerbs) recover(*ucli.Context) error                { return errNoNode }
func guardLock(*cli.Call, *ucli.Context) error                  { return errNoNode }
func prepareDNS(*ucli.Context) error                            { return errNoNode }
func kubernetesUnitCommands() []*ucli.Command                   { return nil }
func restoreFlags() []ucli.Flag                                 { return nil }
func registerCommands(*cli.Call) []*ucli.Command                { return nil }
func (configVerbs) nodeCommands(_, _ ucli.Flag) []*ucli.Command { return nil }
