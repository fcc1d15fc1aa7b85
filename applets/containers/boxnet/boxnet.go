// Package boxnet is the applet boxnet, which boxd starts to serve container DNS and to proxy
// IPv6 ports. It outlives boxd.
package boxnet

import (
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/network"
)

// Main serves what boxd requests on the socket that it passes.
func Main(c *cli.Call) error {
	o := c.Options("SOCKET", "boxnet /run/boxd/boxnet/socket")
	o.ShortHelp()
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) != 1 {
		return cli.Usagef("cannot run without one socket path: boxd starts this program")
	}
	return network.RunHelper(operands[0], logrus.NewEntry(logrus.New()))
}
