package nodectl

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// configVerbs are the verbs of `nodectl config`.
type configVerbs struct {
	*cli.Call
	applets []string
}

func (c configVerbs) command() *ucli.Command {
	files := &ucli.StringFlag{Name: "files-dir", Aliases: []string{"d"}, Usage: "read Butane's local files from `DIR` (default: the config's directory)"}
	output := &ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json", Action: func(_ *ucli.Context, format string) error {
		if format != "text" && format != "json" {
			return cli.Usagef("cannot print the format %q: use text or json", format)
		}
		return nil
	}}
	return &ucli.Command{
		Name: "config", Usage: "Check and apply Butane, Ignition and cloud-config files", Description: "nodectl config check web.bu\nsudo nodectl config apply --try 2m web.bu",
		Subcommands: append([]*ucli.Command{
			{
				Name: "check", ArgsUsage: "FILE|DIR", Usage: "Report what a first boot or, for a directory, 'nodectl apply' would refuse; works offline on any host",
				Description: "nodectl config check web.bu\nnodectl config check cluster/",
				Flags:       []ucli.Flag{files, output, &ucli.BoolFlag{Name: "strict", Usage: "fail on warnings too"}}, Action: c.check,
			}, {
				Name: "bundle", ArgsUsage: "FILE", Usage: "Check a config and print it with its local files embedded", Description: "nodectl config bundle web.bu > user-data",
				Flags: []ucli.Flag{files}, Action: c.bundle,
			}, {
				Name: "iso", ArgsUsage: "FILE [ISO]", Usage: "Check a config and write a config drive, by default config.iso; - is standard output", Description: "nodectl config iso web.bu web.iso",
				Flags: []ucli.Flag{files}, Action: c.iso,
			}, {
				Name: "network", ArgsUsage: "FILE", Usage: "Check a drive's network-config, and print the networkd files that it becomes",
				Description: "nodectl config network network-config", Action: c.network,
			},
		}, c.nodeCommands(files, output)...),
	}
}

func readDocument(ctx *ucli.Context, most int) (provision.Document, error) {
	if !ctx.Args().Present() {
		return provision.Document{}, cli.Usagef("cannot read a config: name a file, or - for standard input")
	}
	if err := ctl.WantOperands(ctx, 0, most); err != nil {
		return provision.Document{}, err
	}
	d, err := provision.ReadDocument(ctx.Args().First(), ctx.String("files-dir"))
	if err != nil {
		return d, cli.Cannot("read", ctx.Args().First(), err)
	}
	return d, nil
}

func (c configVerbs) check(ctx *ucli.Context) error {
	success, report, err := c.report(ctx)
	if err != nil {
		return err
	}
	failed := report.Failed() || ctx.Bool("strict") && len(report.Problems()) > 0
	if failed {
		c.Fail()
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(c.Out).Encode(report.Problems())
	}
	if _, err = fmt.Fprint(c.Err, report); err == nil && !failed {
		_, err = fmt.Fprintln(c.Out, success)
	}
	return err
}

// report checks the file or the directory that is the operand. success is the line to print if that passes.
func (c configVerbs) report(ctx *ucli.Context) (success string, _ *document.Report, err error) {
	name := ctx.Args().First()
	if info, err := os.Stat(name); err == nil && info.IsDir() && ctx.NArg() == 1 {
		if ctx.IsSet("files-dir") {
			return "", nil, cli.Usagef("--files-dir is for one file; each config of a directory has its local files beside it")
		}
		v := catalog.CheckDirectory(ctx.Context, name, c.applets)
		success = name + ": ok; its groups are " + strings.Join(v.Groups, ", ")
		if len(v.Unknown) > 0 {
			success += "\nonly the cluster can check this:\n  " + strings.Join(v.Unknown, "\n  ")
		}
		return success, v.Report, nil
	}
	d, err := readDocument(ctx, 1)
	if err != nil {
		return "", nil, err
	}
	report := provision.Check(d, c.applets)
	if !report.Failed() { // otherwise it may be no config at all
		catalog.CheckOptions(d, report)
	}
	return d.Name + ": ok", report, nil
}

func (c configVerbs) network(ctx *ucli.Context) error {
	d, err := readDocument(ctx, 1)
	if err != nil {
		return err
	}
	text, report := provision.PreviewNetwork(d)
	if report.Failed() {
		c.Fail()
	}
	if _, err := fmt.Fprint(c.Err, report); err != nil {
		return err
	}
	_, err = fmt.Fprint(c.Out, text)
	return err
}

func (c configVerbs) checkedBundle(ctx *ucli.Context, most int) ([]byte, error) {
	d, err := readDocument(ctx, most)
	if err != nil {
		return nil, err
	}
	return d.Bundle(c.applets, c.Err)
}

func (c configVerbs) bundle(ctx *ucli.Context) error {
	text, err := c.checkedBundle(ctx, 1)
	if err == nil {
		_, err = c.Out.Write(text)
	}
	return err
}

func (c configVerbs) iso(ctx *ucli.Context) error {
	text, err := c.checkedBundle(ctx, 2)
	if err != nil {
		return err
	}
	name := "config.iso"
	if ctx.NArg() > 1 {
		name = ctx.Args().Get(1)
	}
	if name == "-" {
		return printISO(c.Call, source.ISO(text))
	}
	if _, err := os.Lstat(name); err == nil && !strings.HasSuffix(name, ".iso") {
		return fmt.Errorf("cannot replace %s: its name does not end in .iso", name)
	}
	if err = atomicfile.Write(name, source.ISO(text), 0o600); err == nil {
		_, err = fmt.Fprintf(c.Out, "wrote %s; attach it as a CD for the first boot\n", name)
	}
	return err
}

func printISO(c *cli.Call, iso []byte) error {
	if term.IsTerminal(int(os.Stdout.Fd())) {
		return cli.Usagef("cannot write an ISO to a terminal: redirect it, or name a file")
	}
	_, err := c.Out.Write(iso)
	return err
}
