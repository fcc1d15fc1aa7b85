// Package vm is the applet behind `corebox vm`: nodes in QEMU on an ordinary host.
package vm

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/vm"
)

const dirVariable = "COREBOX_VM_DIR"

type verbs struct {
	*cli.Call
	ctx     context.Context
	applets cli.Table
}

// Main runs the verb that the call names. A config is checked against applets.
func Main(c *cli.Call, applets cli.Table) error {
	if filepath.Base(os.Args[0]) == "corebox" {
		c.Name = "corebox vm"
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	app := verbs{c, ctx, applets}.app()
	c.Args = verb.OptionsAnywhere(app, c.Args, "ssh", "supervise")
	return verb.Run(c, app)
}

// Command describes the verbs and their options, for a completion script. It cannot be run.
func Command() *ucli.Command {
	app := verbs{}.app()
	return &ucli.Command{Name: "vm", Usage: app.Usage, Subcommands: app.Commands}
}

func (v verbs) app() *ucli.App {
	dir := &ucli.StringFlag{Name: "dir", EnvVars: []string{dirVariable}, Usage: "`DIR` that holds the nodes", DefaultText: "~/.local/state/corebox/vm"}
	return &ucli.App{
		Usage:       "Run corebox nodes in QEMU on this host, without root",
		Description: "corebox vm up --nodes 3\ncorebox vm ssh node2 nodectl nodes\ncorebox vm destroy",
		Commands: []*ucli.Command{
			{
				Name: "up", Usage: "Create and start nodes, and wait until they are ready; options persist until destroy",
				Description: "corebox vm up --image corebox.qcow2 --config web.bu", Flags: append(upFlags(), dir), Action: v.with(v.up),
			}, {
				Name: "ssh", ArgsUsage: "[NODE] [COMMAND...]", Usage: "Log in to a node, by default node1, or run a command there",
				Description: "corebox vm ssh node2 sudo journalctl -u kvd", Action: v.with(v.ssh),
				Flags: []ucli.Flag{&ucli.BoolFlag{Name: "tty", Aliases: []string{"t"}, Usage: "give the command a terminal"}, dir},
			}, {
				Name: "console", ArgsUsage: "[NODE]", Usage: "Attach to a serial console; ctrl-a d detaches, ctrl-a x stops the node",
				Description: "corebox vm console node2", Flags: []ucli.Flag{dir}, Action: v.with(v.console),
			}, {
				Name: "status", Usage: "List the nodes with their addresses and forwarded ports", Description: "corebox vm status -o json", Action: v.with(v.status),
				Flags: []ucli.Flag{&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json"}, dir},
			}, {
				Name: "down", ArgsUsage: "[NODE...]", Usage: "Shut nodes down, by default all, and keep their disks", Description: "corebox vm down --force node2",
				Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "force", Usage: "cut the power"}, dir},
				Action: v.with(func(f *ucli.Context, s *vm.Set) error { return s.Down(v.ctx, f.Bool("force"), f.Args().Slice()...) }),
			}, {
				Name: "destroy", ArgsUsage: "[NODE...]", Usage: "Delete nodes and their disks, by default all", Description: "corebox vm destroy node3", Flags: []ucli.Flag{dir},
				Action: v.with(func(f *ucli.Context, s *vm.Set) error { return s.Destroy(v.ctx, f.Args().Slice()...) }),
			},
			{Name: "supervise", Hidden: true, SkipFlagParsing: true, Action: v.supervise},
			{Name: "serve", Hidden: true, Action: func(*ucli.Context) error { return vm.Serve() }},
		},
	}
}

// with gives an action the set that --dir names.
func (v verbs) with(action func(*ucli.Context, *vm.Set) error) ucli.ActionFunc {
	return func(flags *ucli.Context) (err error) {
		dir := flags.String("dir")
		switch {
		case dir != "":
			dir, err = filepath.Abs(dir)
		case flags.IsSet("dir"): // an unset variable in a script must not select the default nodes
			err = cli.Usagef("cannot use an empty --dir or $%s", dirVariable)
		default:
			dir, err = vm.DefaultDir()
		}
		if err != nil {
			return err
		}
		return action(flags, &vm.Set{Dir: dir, Progress: v.Err})
	}
}

func atMost(flags *ucli.Context, most int) error {
	if flags.NArg() > most {
		return cli.Usagef("cannot use the argument %s; see '%s --help'", flags.Args().Get(most), flags.Command.HelpName)
	}
	return nil
}

func (v verbs) supervise(flags *ucli.Context) error {
	number, err := strconv.Atoi(flags.Args().First())
	if err != nil {
		return cli.Usagef("cannot supervise a node: only 'corebox vm up' calls this")
	}
	return vm.Supervise(v.ctx, number, flags.Args().Tail())
}

func (v verbs) ssh(flags *ucli.Context, s *vm.Set) error {
	name, command := "node1", flags.Args().Slice()
	if number, ok := strings.CutPrefix(flags.Args().First(), "node"); ok && number != "" && strings.Trim(number, "0123456789") == "" {
		name, command = command[0], command[1:]
	}
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	nodes, err := s.Nodes(name)
	if err != nil {
		return err
	}
	var options []string
	if flags.Bool("tty") {
		options = []string{"-t"}
	}
	cmd, err := nodes[0].SSH(v.ctx, options, command...)
	if err != nil {
		return err
	}
	return syscall.Exec(cmd.Path, cmd.Args, os.Environ())
}

func (v verbs) status(flags *ucli.Context, s *vm.Set) error {
	if err := atMost(flags, 0); err != nil {
		return err
	}
	nodes, err := s.Nodes()
	if err != nil {
		return err
	}
	all := []vm.Status{}
	for _, n := range nodes {
		all = append(all, n.Status())
	}
	switch format := flags.String("output"); format {
	case "json":
		return json.NewEncoder(v.Out).Encode(all)
	case "text":
		_, err := v.Out.WriteString(table(all))
		return err
	default:
		return cli.Usagef("cannot print the format %q: choose text or json", format)
	}
}

func table(nodes []vm.Status) string {
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAME\tSTATE\tADDRESS\tPORTS ON 127.0.0.1")
	for _, n := range nodes {
		state, ports := "stopped", []string(nil)
		if n.Running {
			state = "running"
		}
		for _, guest := range slices.Sorted(maps.Keys(n.Ports)) {
			ports = append(ports, fmt.Sprintf("%d->%d", n.Ports[guest], guest))
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", n.Name, state, n.Address, strings.Join(ports, " "))
	}
	_ = w.Flush() // into memory
	return text.String()
}
