package nodectl

import (
	"errors"
	"fmt"
	"os"
	"time"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/report"
)

func reportCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "report", ArgsUsage: "[FILE]", Usage: "Collect a support bundle without secrets; - writes it to standard output",
		Description: "sudo nodectl report\nssh core@node1 sudo nodectl report - > report.tar.gz",
		Flags:       []ucli.Flag{&ucli.DurationFlag{Name: "timeout", Value: 30 * time.Second, Usage: "time limit for each command (`DURATION`)"}},
		Action:      func(ctx *ucli.Context) error { return writeReport(c, ctx) },
	}
}

func writeReport(c *cli.Call, ctx *ucli.Context) error {
	name := ctx.Args().First()
	switch {
	case ctx.NArg() > 1:
		return cli.Usagef("unexpected argument %q: name one file", ctx.Args().Get(1))
	case ctx.Duration("timeout") <= 0:
		return cli.Usagef("--timeout must be greater than 0")
	case name == "-" && term.IsTerminal(int(os.Stdout.Fd())):
		return cli.Usagef("cannot write an archive to a terminal: redirect it, or name a file")
	case name == "":
		name = time.Now().UTC().Format("corebox-report-20060102-150405.tar.gz")
	}
	root := local.FindRoot()
	collector := report.Collector{Root: string(root), Timeout: ctx.Duration("timeout"), Known: root.SecretRedactor()}
	sources := report.Sources()
	if name == "-" {
		_, err := collector.Write(ctx.Context, c.Out, sources)
		return err
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return cli.Cannot("create", name, err)
	}
	failed, err := collector.Write(ctx.Context, file, sources)
	if err := errors.Join(err, file.Close()); err != nil {
		return errors.Join(cli.Cannot("write", name, err), os.Remove(name))
	}
	_, err = fmt.Fprintf(c.Out, "wrote %s; %d of %d sources failed (see %s in it)\nIt has hostnames, addresses and logs: review it before you share it.\n",
		name, failed, len(sources), report.Manifest)
	return err
}
