// Package kvd is the applet kvd, a member of the replicated store. It is also called etcd.
package kvd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/sirupsen/logrus"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/cli/verb"
	"github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/kv/daemon"
)

const example = `kvd --data-dir /var/lib/kvd
kvd --name a --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://192.0.2.1:2379`

// Main runs a member until it is told to end.
func Main(c *cli.Call) error {
	if slices.Contains(c.Args, "--version") {
		return printVersion(c)
	}
	conf, err := config.Read(c.Args, os.Environ())
	if errors.Is(err, config.ErrHelp) || slices.Equal(c.Args, []string{"help"}) {
		return printHelp(c)
	}
	if err != nil {
		return cli.Usagef("%s; see '%s --help'", verb.Respell(err.Error(), c.Args), c.Name)
	}
	log, err := daemon.NewLog(conf)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	return daemon.Run(ctx, conf, logrus.NewEntry(log))
}

func printHelp(c *cli.Call) error {
	o := c.Options("", example)
	for _, option := range config.Options() {
		if option.Moot != "" {
			option.Help = "no effect: " + option.Moot
		}
		if value := fmt.Sprint(option.Value()); option.Moot == "" && !slices.Contains([]string{"", "0", "0s", "false"}, value) {
			option.Help += " (default: " + value + ")"
		}
		o.Explain("--"+option.Name, option.Help)
	}
	return o.PrintHelp()
}

// printVersion also says which etcd this is as good as: its test harnesses and installers
// look for that line.
func printVersion(c *cli.Call) error {
	err := c.PrintVersion()
	fmt.Fprintf(c.Out, "etcd Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\n",
		version.Version, version.GitSHA, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return err
}
