package runc

import (
	"os"
	"path/filepath"
	"strconv"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

func bundleFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "bundle", Aliases: []string{"b"}, Value: ".", Usage: "`DIR` with config.json"}
}

func detachFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "detach", Aliases: []string{"d"}, Usage: "detach from the process"}
}

func processFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "pid-file", Usage: "write the process's PID to `FILE`"},
		&ucli.StringFlag{Name: "console-socket", Usage: "send the terminal of a detached process to the unix `SOCKET`"},
		&ucli.StringFlag{Name: "pidfd-socket", Usage: "send a pidfd of the process to the unix `SOCKET`"},
		&ucli.IntFlag{Name: "preserve-fds", Usage: "pass on `N` more file descriptors, after the standard ones and those of $LISTEN_FDS"},
	}
}

func launchFlags() []ucli.Flag {
	return append(processFlags(), bundleFlag(),
		&ucli.BoolFlag{Name: "no-pivot", Usage: "use chroot instead of pivot_root, as a ramdisk requires; less safe"},
		&ucli.BoolFlag{Name: "no-new-keyring", Usage: "share the caller's session keyring"},
	)
}

func subreaperFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "no-subreaper", Usage: "do not act as a subreaper (always so)"}
}

// launch reads the flags that all processes have. Paths become
// absolute, because package runtime changes its folder.
func launch(ctx *ucli.Context) (id string, l runtime.Launch, err error) {
	if ctx.NArg() < 1 || ctx.NArg() > 1 && ctx.Command.Name != "exec" {
		return "", l, cli.Usagef("expected one container ID; see 'runc %s --help'", ctx.Command.Name)
	}
	l = runtime.Launch{Detach: ctx.Bool("detach"), Keep: ctx.Bool("keep"), NoPivot: ctx.Bool("no-pivot"), NoNewKeyring: ctx.Bool("no-new-keyring")}
	if os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()) {
		l.Sockets, _ = strconv.Atoi(os.Getenv("LISTEN_FDS")) // none, if it is no number
	}
	l.Files = l.Sockets + ctx.Int("preserve-fds")
	for flag, path := range map[string]*string{"bundle": &l.Bundle, "pid-file": &l.PIDFile, "console-socket": &l.ConsoleSocket, "pidfd-socket": &l.PIDFDSocket} {
		if given := ctx.String(flag); given != "" {
			if *path, err = filepath.Abs(given); err != nil {
				return "", l, err
			}
		}
	}
	return ctx.Args().First(), l, err
}

func run(ctx *ucli.Context) error {
	id, l, err := launch(ctx)
	if err != nil {
		return err
	}
	return exit(containers(ctx).Run(id, l))
}

// ended is the exit code of a process that ran, which is no failure of runc.
type ended int

func (e ended) Error() string { return "exit code " + strconv.Itoa(int(e)) }

func exit(p runtime.Process, err error) error {
	if err != nil || p.Code == 0 {
		return err
	}
	return ended(p.Code)
}
