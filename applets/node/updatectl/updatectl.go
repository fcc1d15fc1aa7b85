// Package updatectl is the applet updatectl: the client of updated on a node, and the
// release tool anywhere else.
package updatectl

import (
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// Main runs the verb that the call names.
func Main(c *cli.Call) error {
	app := &ucli.App{
		Usage:       "Manage OS updates and publish releases",
		Description: "updatectl status\nupdatectl apply --reboot\nupdatectl rollback",
		Commands:    append(nodeCommands(c), extensionCommand(c), releaseCommand(c), secureBootCommand(c), bootCommand()),
	}
	c.Args = verb.Cobra(app, verb.HelpAsOption(app, c.Args))
	return verb.Run(c, app)
}

func nodeCommands(c *cli.Call) []*ucli.Command {
	option := func(name, usage string) ucli.Flag { return &ucli.BoolFlag{Name: name, Usage: usage} }
	force := option("force", "reboot without the lock, permit, hooks, validation or a last check for withdrawal")
	noReboot := option("no-reboot", "leave the reboot to the operator")
	reset := option("reset", "return to the setting in update.conf")
	commands := []*ucli.Command{
		{
			Name: "status", Usage: "Show the versions, and when this node updates or why not", Description: "updatectl status -o json",
			Action: withDaemon(c, (*session).status),
		}, {
			Name: "check", Usage: "Check for a release now", Description: "updatectl check",
			Action: withDaemon(c, (*session).plain),
		}, {
			Name: "apply", Usage: "Update now, from the repository or from a bundle", ArgsUsage: "[FILE]",
			Description: "updatectl apply --reboot\nupdatectl apply --version 1.2.0 --allow-downgrade\nupdatectl apply --root root.json corebox-1.2.0.bundle",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "version", Usage: "install `VERSION`, even if it was rejected before"},
				&ucli.StringFlag{Name: "root", Usage: "verify the bundle with the TUF root in `FILE`"},
				option("allow-downgrade", "accept a version older than the running one"),
				option("reboot", "reboot without waiting for the window"), noReboot,
			},
			Action: withDaemon(c, (*session).apply),
		}, {
			Name: "watch", Usage: "Follow the updater until interrupted", Description: "updatectl watch",
			Action: withDaemon(c, (*session).watch),
		}, {
			Name: "reboot", Usage: "Reboot into the staged version now", Description: "updatectl reboot",
			Flags: []ucli.Flag{force}, Action: withDaemon(c, (*session).reboot),
		}, {
			Name: "rollback", Usage: "Reboot into the version in the other slot", Description: "updatectl rollback",
			Flags: []ucli.Flag{force, noReboot}, Action: withDaemon(c, (*session).reboot),
		}, {
			Name: "cancel", Usage: "Drop a requested update or rollback", Description: "updatectl cancel",
			Action: withDaemon(c, (*session).plain),
		}, {
			Name: "history", Usage: "List past updates and why they failed", Description: "updatectl history",
			Action: withDaemon(c, (*session).history),
		}, {
			Name: "channel", Usage: "Show or change the channel", ArgsUsage: "[NAME]", Description: "updatectl channel beta",
			Flags: []ucli.Flag{reset}, Action: withDaemon(c, (*session).channel),
		}, {
			Name: "pin", Usage: "Keep this node on a version, by default the running one", ArgsUsage: "[VERSION]", Description: "updatectl pin\nupdatectl pin --reset",
			Flags: []ucli.Flag{reset}, Action: withDaemon(c, (*session).pin),
		}, {
			Name: "lock", Usage: "Take the reboot lock, so that no node of this group reboots", Description: "updatectl lock\nupdatectl lock --show",
			Flags: []ucli.Flag{
				option("show", "only show the holders and the halted rollouts"),
				&ucli.IntFlag{Name: "max", Usage: "only allow `N` nodes of this group to reboot at once", DefaultText: "1"},
			},
			Action: withSession(c, (*session).lock),
		}, {
			Name: "unlock", Usage: "Release the reboot lock of this node or of another", ArgsUsage: "[NODE]", Description: "updatectl unlock web2\nupdatectl unlock --resume",
			Flags:  []ucli.Flag{option("resume", "continue the rollouts that a failed node halted")},
			Action: withSession(c, (*session).unlock),
		},
	}
	for _, command := range commands {
		command.Flags = append(command.Flags, &ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json"})
		if command.Name != "lock" && command.Name != "unlock" {
			command.Flags = append(command.Flags, &ucli.StringFlag{Name: "socket", Value: control.Socket, Usage: "`PATH` of the daemon's socket"})
		}
	}
	return commands
}
