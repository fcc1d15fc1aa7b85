//go:build !initramfs && !client

package applets

import (
	"slices"
	"strings"

	"github.com/corebox-os/corebox/applets/containers/box"
	"github.com/corebox-os/corebox/applets/containers/box/compose"
	"github.com/corebox-os/corebox/applets/containers/boxd"
	"github.com/corebox-os/corebox/applets/node/corebox"
	"github.com/corebox-os/corebox/applets/node/live"
	"github.com/corebox-os/corebox/applets/node/vm"
	"github.com/corebox-os/corebox/applets/tables/base"
	"github.com/corebox-os/corebox/applets/tables/clients"
	"github.com/corebox-os/corebox/applets/tables/oci"
	"github.com/corebox-os/corebox/pkg/app/helper"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// late is sorted by name. It has the applets that need more than the few small packages that
// early and next may import. Those listed here start after every package is initialised; a new
// applet belongs in package base.
func late() cli.Table {
	withCompose := func(c *cli.Call) error {
		if helper.IsCall(c.Args) {
			return box.Run(c, helper.Command)
		}
		return box.Run(c, compose.Command)
	}
	all := slices.Concat(oci.Table, base.Table, clients.Table(withCompose), cli.Table{
		{Name: "boxd", Group: "containers", Summary: "Run the container engine (Docker Engine API and CRI)", Main: boxd.Main},
		{Name: "corebox", Group: "node", Summary: "List, install and run the applets of this binary", Main: func(c *cli.Call) error { return corebox.Main(c, Table()) }},
		{Name: "live", Group: "node", Summary: "Put a config into the live ISO or the network boot files", NoLink: true, Main: typedAfterCorebox(live.Main)},
		{Name: "vm", Group: "node", Summary: "Run corebox nodes in QEMU on this host", NoLink: true, Main: typedAfterCorebox(vm.Main)},
	})
	slices.SortFunc(all, func(a, b cli.Applet) int { return strings.Compare(a.Name, b.Name) })
	return all
}
