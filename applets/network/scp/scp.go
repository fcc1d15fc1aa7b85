// Package scp is the applet scp: what an old client of scp starts on this machine.
package scp

import (
	"os"

	"github.com/corebox-os/corebox/applets/network/scp/internal/scp"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main gives or takes files over standard input and output.
func Main(c *cli.Call) error {
	var take, give, quiet bool
	var copying scp.Options
	o := c.Options("PATH...", "scp -O notes.txt core@node1:")
	o.Flag(&take, 't', "", "receive files into PATH")
	o.Flag(&give, 'f', "", "send the files at PATH")
	o.Flag(&copying.Recursive, 'r', "", "copy directories recursively")
	o.Flag(&copying.Times, 'p', "", "preserve times and modes")
	o.Flag(&copying.Folder, 'd', "", "with -t, PATH must be a directory")
	o.Flag(&quiet, 'q', "", "ignored, for compatibility")
	o.Flag(&quiet, 'v', "", "ignored")
	paths, err := o.Parse()
	switch {
	case err != nil:
		return err
	case take == give || take && len(paths) != 1 || len(paths) == 0:
		return cli.Usagef("this scp is only the server side: run scp on the other host, or use curl")
	case take:
		err = scp.Receive(os.Stdin, os.Stdout, paths[0], copying)
	default:
		err = scp.Send(os.Stdin, os.Stdout, paths, copying)
	}
	if err == scp.ErrFailed {
		return cli.Exit(cli.ExitFailure) // the client has the reasons
	}
	return err
}
