// Package runc is the applet runc: the command line that OCI runtimes share, by which
// containerd, and people who look for a fault, run one container from one bundle.
package runc

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"github.com/moby/sys/userns"
	"github.com/opencontainers/cgroups/systemd"
	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/base/signame"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// Main runs the verb that the call names.
func Main(c *cli.Call) error {
	logging := false
	err := verb.Run(c, &ucli.App{
		Usage:       "Run containers from OCI bundles",
		Description: "runc spec --bundle /var/lib/web\nrunc run --bundle /var/lib/web web",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "root", Value: defaultRoot(), Usage: "state `DIR`"},
			&ucli.StringFlag{Name: "log", Usage: "also log to `FILE`"},
			&ucli.StringFlag{Name: "log-format", Value: "text", Usage: "`FORMAT` of the log file: text or json"},
			&ucli.BoolFlag{Name: "debug", Usage: "log more"},
			&ucli.BoolFlag{Name: "systemd-cgroup", Usage: "create the cgroup as a systemd scope"},
			&ucli.StringFlag{Name: "rootless", Value: "auto", Usage: "`WHETHER` to ignore cgroup permission errors: true, false or auto"},
		},
		DisableSliceFlagSeparator: true, // values of variables have commas
		Before: func(ctx *ucli.Context) (err error) {
			logging, err = setUp(ctx)
			return err
		},
		Commands: append([]*ucli.Command{
			{
				Name: "run", Usage: "Create and start a container, and wait for it to exit", ArgsUsage: "ID", Description: "runc run --bundle /var/lib/web web",
				Flags:  append(launchFlags(), detachFlag(), subreaperFlag(), &ucli.BoolFlag{Name: "keep", Usage: "do not delete the container when it exits"}),
				Action: run,
			}, {
				Name: "create", Usage: "Create a container without starting it", ArgsUsage: "ID", Description: "runc create --bundle /var/lib/web web",
				Flags: launchFlags(),
				Action: func(ctx *ucli.Context) error {
					id, l, err := launch(ctx)
					if err != nil {
						return err
					}
					return exit(containers(ctx).Create(id, l))
				},
			}, {
				Name: "start", Usage: "Start a created container", ArgsUsage: "ID", Description: "runc start web",
				Action: withID(func(ctx *ucli.Context, id string) error { return containers(ctx).Start(id) }),
			}, {
				Name: "exec", Usage: "Run a command in a running container", ArgsUsage: "ID PROGRAM [ARGUMENT...]", Description: "runc exec --tty web sh",
				Flags:  execFlags(),
				Action: execute,
			}, {
				Name: "state", Usage: "Print the state of a container as JSON", ArgsUsage: "ID", Description: "runc state web",
				Action: withID(func(ctx *ucli.Context, id string) error { return printState(c, containers(ctx), id) }),
			}, {
				Name: "list", Usage: "List the containers", Description: "runc list --format json",
				Flags: []ucli.Flag{
					&ucli.StringFlag{Name: "format", Aliases: []string{"f"}, Value: "table", Usage: "`FORMAT`: table or json"},
					&ucli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "print IDs only"},
				},
				Action: func(ctx *ucli.Context) error {
					return list(c, containers(ctx), ctx.String("format"), ctx.Bool("quiet"))
				},
			}, {
				Name: "kill", Usage: "Send a signal (default SIGTERM) to a container", ArgsUsage: "ID [SIGNAL]", Description: "runc kill web KILL",
				Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "signal all its processes"}},
				Action: kill,
			}, {
				Name: "delete", Usage: "Delete a stopped container", ArgsUsage: "ID", Description: "runc delete --force web",
				Flags: []ucli.Flag{&ucli.BoolFlag{Name: "force", Aliases: []string{"f"}, Usage: "kill it first if it runs"}},
				Action: withID(func(ctx *ucli.Context, id string) error {
					return containers(ctx).Delete(id, ctx.Bool("force"))
				}),
			}, {
				Name: "spec", Usage: "Write a default config.json", Description: "runc spec --bundle /var/lib/web",
				Flags: []ucli.Flag{bundleFlag(), &ucli.BoolFlag{Name: "rootless", Usage: "for a rootless container"}},
				Action: func(ctx *ucli.Context) error {
					if err := runtime.WriteSpec(ctx.String("bundle"), ctx.Bool("rootless")); err != nil {
						return cli.Cannot("write", filepath.Join(ctx.String("bundle"), "config.json"), err)
					}
					return nil
				},
			},
		}, append(controls(c), checkpoints()...)...),
	})
	if code, ok := errors.AsType[ended](err); ok {
		return cli.Exit(int(code))
	}
	if err != nil && logging {
		logrus.Error(err) // containerd takes the reason of a failure from the log
	}
	return err
}

// setUp says whether there is a log file.
func setUp(ctx *ucli.Context) (logging bool, err error) {
	if ctx.Bool("systemd-cgroup") && !systemd.IsRunningSystemd() {
		return false, cli.Usagef("cannot use --systemd-cgroup: the host was not booted with systemd")
	}
	if _, err := strconv.ParseBool(ctx.String("rootless")); err != nil && ctx.String("rootless") != "auto" {
		return false, cli.Usagef("invalid value %q for --rootless: use true, false or auto", ctx.String("rootless"))
	}
	if ctx.Bool("debug") {
		logrus.SetLevel(logrus.DebugLevel)
	}
	switch format := ctx.String("log-format"); format {
	case "json":
		logrus.SetFormatter(new(logrus.JSONFormatter))
	case "text":
	default:
		return false, cli.Usagef("invalid log format %q: use text or json", format)
	}
	path := ctx.String("log")
	if path == "" {
		return false, nil
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return false, cli.Cannot("log to", path, err)
	}
	logrus.SetOutput(f)
	return true, nil
}

func containers(ctx *ucli.Context) runtime.Runtime {
	rootless, err := strconv.ParseBool(ctx.String("rootless"))
	if err != nil { // auto
		rootless = unprivileged()
	}
	return runtime.Runtime{Root: ctx.String("root"), Systemd: ctx.Bool("systemd-cgroup"), Rootless: rootless}
}

// unprivileged says that the caller is not the machine's root.
func unprivileged() bool { return os.Geteuid() != 0 || userns.RunningInUserNS() }

func defaultRoot() string {
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" && unprivileged() {
		return filepath.Join(dir, "runc")
	}
	return "/run/runc"
}

func withID(do func(*ucli.Context, string) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if ctx.NArg() != 1 {
			return cli.Usagef("expected one container ID; see 'runc %s --help'", ctx.Command.Name)
		}
		return do(ctx, ctx.Args().First())
	}
}

func kill(ctx *ucli.Context) error {
	if ctx.NArg() < 1 || ctx.NArg() > 2 {
		return cli.Usagef("expected a container ID and an optional signal")
	}
	name := cmp.Or(ctx.Args().Get(1), "TERM")
	signal, err := signame.Parse(name)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	return containers(ctx).Kill(ctx.Args().First(), signal, ctx.Bool("all"))
}
