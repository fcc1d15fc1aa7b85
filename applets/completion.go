//go:build !initramfs && !client

package applets

import (
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/node/live"
	"github.com/corebox-os/corebox/applets/node/vm"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
)

// typedAfterCorebox returns the Main of vm or live. A shell has one completion for the word corebox,
// so `completion SHELL` of either prints a script for both.
func typedAfterCorebox(main func(*cli.Call, cli.Table) error) func(*cli.Call) error {
	return func(c *cli.Call) error {
		if len(c.Args) != 2 || c.Args[0] != "completion" {
			return main(c, Table())
		}
		script, err := verb.Completion(&ucli.App{Commands: []*ucli.Command{vm.Command(), live.Command()}}, "corebox", c.Args[1])
		if err != nil {
			return err
		}
		_, err = c.Out.WriteString(script)
		return err
	}
}
