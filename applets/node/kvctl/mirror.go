package kvctl

import (
	"context"
	"fmt"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/node/kvctl/internal/mirror"
	"github.com/corebox-os/corebox/pkg/kv/exitcode"
)

func (t *tool) makeMirror() *ucli.Command {
	return &ucli.Command{
		Name: "make-mirror", ArgsUsage: "ADDRESS", Usage: "Mirror keys to another cluster continuously",
		Description: t.Name + " make-mirror --prefix /web/ 10.0.0.9:2379",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "prefix", Usage: "mirror only keys with this `PREFIX`"},
			&ucli.StringFlag{Name: "dest-prefix", Usage: "`PREFIX` that replaces --prefix at the destination"},
			&ucli.BoolFlag{Name: "no-dest-prefix", Usage: "strip --prefix at the destination"},
			&ucli.Int64Flag{Name: "rev", Usage: "mirror only changes from `REVISION` on"},
			&ucli.UintFlag{Name: "max-txn-ops", Value: 128, Usage: "maximum `NUMBER` of operations per transaction"},
			&ucli.StringFlag{Name: "dest-cacert", Usage: "CA bundle `FILE` for the destination"},
			&ucli.StringFlag{Name: "dest-cert", Usage: "client certificate `FILE` for the destination"},
			&ucli.StringFlag{Name: "dest-key", Usage: "client key `FILE` for the destination"},
			&ucli.BoolFlag{Name: "dest-insecure-transport", Value: true, Usage: "connect to the destination without TLS"},
			&ucli.StringFlag{Name: "dest-user", Usage: "authenticate at the destination as `NAME[:PASSWORD]`"},
			&ucli.StringFlag{Name: "dest-password", Usage: "`PASSWORD` for the destination"},
		},
		Action: t.long(operands{1, 1, "make-mirror takes one destination argument"}, makeMirror),
	}
}

func makeMirror(ctx context.Context, r *request) (err error) {
	m := &mirror.Mirror{From: r.store, Prefix: r.String("prefix"), Instead: r.String("dest-prefix"), Rev: r.Int64("rev"), MaxOps: int(r.Uint("max-txn-ops"))}
	switch {
	case r.Bool("no-dest-prefix") && m.Instead != "":
		return exitcode.Errorf(exitcode.BadArgs, "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one")
	case !r.Bool("no-dest-prefix") && m.Instead == "":
		m.Instead = m.Prefix
	}
	options := r.dialOptions
	options.Endpoints, options.Discovery.Domain = r.args, ""
	options.Route = nil
	options.CACert, options.Cert, options.Key = r.String("dest-cacert"), r.String("dest-cert"), r.String("dest-key")
	options.Plain, options.SkipVerify = r.Bool("dest-insecure-transport"), false
	options.User, options.Password, options.Token = r.String("dest-user"), r.String("dest-password"), ""
	if m.To, err = options.Dial(); err != nil {
		return err
	}
	defer m.To.Close()
	if !namesClusterKeys(m.Instead) {
		guard := clusterGuard{store: timed{m.To, r}}
		defer guard.report(r.tool, "")
		m.Skip = &guard
	}

	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	progress := time.NewTicker(30 * time.Second)
	defer progress.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-progress.C:
			fmt.Fprintln(r.tool.Out, m.Copied())
			r.tool.Out.Flush()
		}
	}
}
