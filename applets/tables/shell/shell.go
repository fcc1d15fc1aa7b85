// Package shell holds sh alone. It runs as the tools of package next do. There they would
// all wait for its parser, mvdan.cc/sh.
//
// See docs/adr/0001-tables.md.
package shell

import (
	"github.com/corebox-os/corebox/applets/shell/sh"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

func init() { Table.Take() }

// Table has the shell under its two names.
var Table = cli.Table{
	{Name: "bash", Group: "shell", Summary: "Run bash scripts with the corebox shell", Main: sh.Main},
	{Name: "sh", Group: "shell", Summary: "Run shell scripts or an interactive shell", Main: sh.Main},
}
