//go:build client

package applets

import (
	"fmt"
	"os"
	"slices"
	"strings"
	_ "time/tzdata" // for the check of a config's time zone: Windows has no zoneinfo

	"github.com/corebox-os/corebox/applets/containers/appctl"
	"github.com/corebox-os/corebox/applets/node/kvctl"
	"github.com/corebox-os/corebox/applets/node/nodectl"
	"github.com/corebox-os/corebox/applets/tables/inventory"
	"github.com/corebox-os/corebox/pkg/app/helper"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Table returns the applets of the client, the small build for workstations, sorted by name.
func Table() cli.Table {
	return cli.Table{
		{Name: "appctl", Group: "containers", Summary: "Deploy and operate Compose applications on a cluster", Main: func(c *cli.Call) error {
			helper.Link()
			return appctl.Run(c, inventory.Applets())
		}},
		{Name: "corebox", Group: "node", Summary: "Run appctl, nodectl or kvctl from a workstation", Main: describeClient},
		{Name: "etcdctl", Group: "node", Summary: "Manage a kvd or etcd key-value store", Main: kvctl.Main},
		{Name: "kvctl", Group: "node", Summary: "Manage a kvd or etcd key-value store", Main: kvctl.Main},
		{Name: "nodectl", Group: "node", Summary: "Install servers, manage a cluster, and check configs", Main: func(c *cli.Call) error {
			helper.Link()
			return nodectl.Run(c, inventory.Applets())
		}},
	}
}

// Main runs the applet that argv names and returns the exit code of the process.
func Main(argv []string) int {
	if len(argv) > 0 { // Windows ignores the case of a program's name
		argv = slices.Concat([]string{strings.TrimSuffix(strings.ToLower(argv[0]), ".exe")}, argv[1:])
	}
	name, args := cli.Called(argv)
	if name == "help" {
		name, args = cli.Called(slices.Concat([]string{"corebox"}, args, []string{"--help"}))
	}
	applet, found := Table().Find(name)
	if !found {
		_, _ = fmt.Fprintf(os.Stderr, "corebox: cannot run %s: this client has only appctl, nodectl and kvctl; the rest needs the whole corebox, on Linux\n", name)
		return cli.ExitNotFound
	}
	return applet.Run(name, args)
}

func describeClient(c *cli.Call) error {
	o := c.Options("[appctl|nodectl|kvctl [ARGUMENT...]]", "corebox nodectl nodes --credentials ./alice\ncorebox kvctl --help")
	o.ShortHelp()
	if _, err := o.Parse(); err != nil {
		return err
	}
	return o.PrintHelp()
}
