//go:build !client

package nodectl

import (
	"os"
	"os/signal"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/app/client/remoterestic"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
)

// installHelperCommand is the side of `nodectl install` that runs on the server.
func installHelperCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: takeover.HelperVerb, Hidden: true,
		Action: func(ctx *ucli.Context) error {
			signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // a lost connection must not cut a write short
			if ctx.Args().First() == remoterestic.Verb {
				return remoterestic.Serve(c.In, os.Stdout)
			}
			return takeover.Serve(ctx.Args().First(), c.In, os.Stdout) // c.Out would buffer
		},
	}
}
