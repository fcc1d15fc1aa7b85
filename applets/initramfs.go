//go:build initramfs

package applets

import (
	"github.com/corebox-os/corebox/applets/node/corebox"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// late is what the binary of the initramfs holds beside the small tools and the shell. init is
// one of them.
func late() cli.Table {
	return cli.Table{
		{Name: "corebox", Group: "node", Summary: "List, install and run the applets of this binary", Main: func(c *cli.Call) error { return corebox.Main(c, Table()) }},
	}
}
