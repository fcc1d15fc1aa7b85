package updatectl

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// A session is one run of a verb on a node.
type session struct {
	*cli.Call
	ctx      context.Context
	flags    *ucli.Context
	json     bool
	client   control.Client
	embedded bool // the agent runs in this process
}

func withSession(c *cli.Call, run func(*session) error) ucli.ActionFunc {
	return func(flags *ucli.Context) error {
		format := flags.String("output")
		if format != "text" && format != "json" {
			return cli.Usagef("cannot print format %q: use text or json", format)
		}
		if allowed := min(len(flags.Command.ArgsUsage), 1); flags.NArg() > allowed {
			return cli.Usagef("cannot use operand %q; see '%s --help'", flags.Args().Get(allowed), flags.Command.HelpName)
		}
		if flags.NArg() == 1 && flags.Args().First() == "" {
			return cli.Usagef("cannot use an empty operand")
		}
		for _, pair := range [][2]string{{"reboot", "no-reboot"}, {"force", "no-reboot"}, {"show", "max"}} {
			if flags.IsSet(pair[0]) && flags.IsSet(pair[1]) {
				return cli.Usagef("cannot combine --%s and --%s", pair[0], pair[1])
			}
		}
		if flags.Bool("reset") && flags.NArg() > 0 {
			return cli.Usagef("cannot combine --reset and %s", flags.Args().First())
		}
		return run(&session{Call: c, ctx: flags.Context, flags: flags, json: format == "json", client: control.Client{Socket: flags.String("socket")}})
	}
}

// withDaemon runs the agent in this process if there is no daemon: when it is disabled or
// broken, or when this binary was copied to a node that is older than the updater.
func withDaemon(c *cli.Call, run func(*session) error) ucli.ActionFunc {
	return withSession(c, func(s *session) error {
		_, absent := s.client.History(s.ctx)
		if !errors.Is(absent, control.ErrNotRunning) || s.flags.IsSet("socket") {
			return run(s)
		}
		options, err := quietOptions()
		if err != nil {
			return err
		}
		if os.Getuid() != 0 || s.flags.Command.Name == "watch" {
			return absent
		}
		ctx, stop := context.WithCancel(s.ctx)
		defer stop()
		ready, done := make(chan struct{}), make(chan error, 1)
		options.Manual, options.Ready = true, func() { close(ready) }
		name := s.flags.Command.Name
		options.ReadOnly = name == "status" || name == "history" || name == "channel"
		options.Socket += ".manual" // the health gate must not take it for the daemon
		s.client.Socket, s.embedded = options.Socket, true
		go func() { done <- agent.Run(ctx, options) }()
		select {
		case err := <-done:
			return err
		case <-ready:
		}
		err = run(s)
		stop()
		return errors.Join(err, <-done)
	})
}

func quietOptions() (agent.Options, error) {
	log := logrus.New()
	log.Out = io.Discard // status and history say it all
	return agent.NodeOptions(log)
}
