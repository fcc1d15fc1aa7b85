//go:build !client

package nodectl

import (
	"os"
	"os/signal"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/node/nodectl/internal/restic"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/takeover"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// installHelperCommand is the side of `nodectl install` that runs on the server.
func installHelperCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: takeover.HelperVerb, Hidden: true,
		Action: func(ctx *ucli.Context) error {
			signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // a lost connection must not cut a write short
			if ctx.Args().First() == restic.Verb {
				return restic.Serve(c.In, os.Stdout)
			}
			return takeover.Serve(ctx.Args().First(), c.In, os.Stdout) // c.Out would buffer
		},
	}
}
