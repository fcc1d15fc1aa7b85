// Package live is the applet behind `corebox live`: a release's ISO and network boot files, with a
// config and a rule for an unattended installation.
package live

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/liveimage"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

type verbs struct {
	*cli.Call
	applets cli.Table
}

// Main runs the verb that the call names. A config is checked against applets.
func Main(c *cli.Call, applets cli.Table) error {
	if filepath.Base(os.Args[0]) == "corebox" {
		c.Name = "corebox live"
	}
	app := verbs{c, applets}.app()
	c.Args = verb.OptionsAnywhere(app, c.Args)
	return verb.Run(c, app)
}

// Command describes the verbs and their options, for a completion script. It cannot be run.
func Command() *ucli.Command {
	app := verbs{}.app()
	return &ucli.Command{Name: "live", Usage: app.Usage, Subcommands: app.Commands}
}

func (v verbs) app() *ucli.App {
	url := &ucli.StringFlag{Name: "url", Usage: "http `URL` at which DIR will be served; needed with --config"}
	return &ucli.App{
		Usage:                     "Prepare a release's ISO or network boot files for your hosts, without root",
		Description:               "corebox live iso --config web.bu --install auto corebox.iso web.iso",
		DisableSliceFlagSeparator: true,
		Commands: []*ucli.Command{
			{
				Name: "iso", ArgsUsage: "ISO COPY", Usage: "Copy the ISO, with a config and an installation rule in it",
				Description: "corebox live iso --config web.bu corebox.iso web.iso\ncorebox live iso --config web.bu --install 'size>=100G,model=Samsung*' corebox.iso web.iso",
				Flags:       flags(), Action: v.iso,
			}, {
				Name: "netboot", ArgsUsage: "ISO|DIR DIR", Usage: "Write the files for UEFI HTTP boot and iPXE, for any HTTP server",
				Description: "corebox live netboot --url http://192.0.2.1/web --config web.bu --install auto corebox.iso /srv/www/web",
				Flags:       append(flags(), url), Action: v.netboot,
			},
		},
	}
}

func flags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "config", Usage: "`FILE` with the config of the live node or, with --install, of the installed one"},
		&ucli.StringFlag{Name: "files-dir", Aliases: []string{"d"}, Usage: "read Butane's local files from `DIR` (default: the config's directory)"},
		&ucli.StringFlag{Name: "config-url", Usage: "fetch the config from `URL` at boot instead"},
		&ucli.StringFlag{Name: "install", Usage: "install to the disk that `RULE` chooses: auto, or any of size>=SIZE, size<=SIZE, model=PATTERN, serial=PATTERN, name=PATTERN, erase and reinstall=ID, joined by commas"},
		&ucli.StringSliceFlag{Name: "kernel-argument", Usage: "add `ARGUMENT` to the live boot's kernel command line; may be repeated"},
	}
}

// A job is what the command line asks for.
type job struct {
	files  *liveimage.Files
	boot   liveimage.Boot
	config []byte
	to     string
}

// prepare checks everything before anything is written. The caller closes job.files.
func (v verbs) prepare(flags *ucli.Context) (j job, err error) {
	if flags.NArg() != 2 {
		return j, cli.Usagef("expected the operands %s; see '%s --help'", flags.Command.ArgsUsage, flags.Command.HelpName)
	}
	for _, name := range []string{"config", "config-url", "install", "url"} {
		if flags.IsSet(name) && flags.String(name) == "" { // an unset variable in a script
			return j, cli.Usagef("cannot use an empty --%s", name)
		}
	}
	if flags.IsSet("config") && flags.IsSet("config-url") {
		return j, cli.Usagef("cannot use both --config and --config-url")
	}
	if flags.IsSet("files-dir") && !flags.IsSet("config") {
		return j, cli.Usagef("cannot use --files-dir without --config")
	}
	j.to = flags.Args().Get(1)
	if j.to == "-" || j.to == "" {
		return j, cli.Usagef("cannot write to %q: give a path; standard output is not supported", j.to)
	}
	j.boot = liveimage.Boot{URL: flags.String("url"), ConfigURL: flags.String("config-url"), Install: flags.String("install"), Arguments: flags.StringSlice("kernel-argument")}
	if err := j.boot.Check(); err != nil {
		return j, cli.Usagef("%v", err)
	}
	for _, warning := range j.boot.Warnings() {
		_, _ = fmt.Fprintf(v.Err, "%s: warning: %s\n", v.Name, warning) // only a note
	}
	if flags.IsSet("config") {
		j.config, err = v.readConfig(flags.String("config"), flags.String("files-dir"), flags.IsSet("install"))
		if err != nil {
			return j, err
		}
	}
	j.files, err = liveimage.Open(flags.Args().First())
	return j, err
}

func (v verbs) readConfig(name, filesDir string, installs bool) ([]byte, error) {
	d, err := provision.ReadDocument(name, filesDir)
	if err != nil {
		return nil, cli.Cannot("read", name, err)
	}
	names := lists.Map(v.applets, func(a cli.Applet) string { return a.Name })
	bundle, err := d.Bundle(names, v.Err)
	if err != nil {
		return nil, err
	}
	if !installs && d.EncryptsState() {
		return nil, fmt.Errorf("cannot use %s without --install: it encrypts STATE, which a live node does not have", name)
	}
	return bundle, nil
}

func (v verbs) iso(flags *ucli.Context) error {
	j, err := v.prepare(flags)
	if err != nil {
		return err
	}
	defer j.files.Close()
	if err := mayReplace(j.to); err != nil {
		return err
	}
	if err := j.files.WriteISO(j.to, j.boot, j.config); err != nil {
		return err
	}
	return v.report(j)
}

// mayReplace guards against swapped operands, and against a device.
func mayReplace(path string) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil
	case !info.Mode().IsRegular():
		return fmt.Errorf("cannot replace %s: it is not a regular file; write a file, and copy that to a USB stick with dd", path)
	case !strings.HasSuffix(path, ".iso"):
		return fmt.Errorf("cannot replace %s: its name does not end in .iso", path)
	}
	return nil
}

func (v verbs) netboot(flags *ucli.Context) error {
	if flags.IsSet("config") && !flags.IsSet("url") {
		return cli.Usagef("cannot use --config without --url, from which hosts will fetch it")
	}
	j, err := v.prepare(flags)
	if err != nil {
		return err
	}
	defer j.files.Close()
	if err := j.files.WriteDirectory(j.to, j.boot, j.config); err != nil {
		return err
	}
	return v.report(j)
}

func (v verbs) report(j job) error {
	action := "runs from memory"
	if j.boot.Install != "" {
		action = "installs without asking, by the rule " + j.boot.Install
	}
	_, err := fmt.Fprintf(v.Out, "wrote %s: corebox %s, which %s\n", j.to, j.files.Version, action)
	return err
}
