package nodectl

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/size"
)

const progressInterval = 2 * time.Second

// dataCommands are the verbs of `nodectl group` for the data of Compose services.
func (g groupVerbs) dataCommands(file, files, envFile, profile, empty, share, split ucli.Flag) []*ucli.Command {
	to := &ucli.StringFlag{Name: "to", Usage: "the `NODE` that gets the data"}
	snapshot := &ucli.StringFlag{Name: "snapshot", Usage: "the `ID` of one service's backup; the others get those that go with it (default: the latest)"}
	accept := &ucli.BoolFlag{Name: "accept-size", Usage: "agree that the data has shrunk, so that the larger snapshots may expire"}
	dataOnly := &ucli.BoolFlag{Name: "data-only", Usage: "keep the present images and definitions, instead of those that wrote the data"}
	trust := &ucli.BoolFlag{Name: "trust-snapshot", Usage: "run the snapshot's definitions and commands even if the cluster does not know them"}
	incomplete := &ucli.BoolFlag{Name: "accept-incomplete", Usage: "restore a dump even if it is empty, lacks roles or loads only in part"}
	loadTimeout := &ucli.DurationFlag{Name: "load-timeout", DefaultText: "an hour, and another for each GiB", Usage: "the longest `DURATION` for loading a dump"}
	downgrade := &ucli.GenericFlag{Name: "downgrade", Value: new(repeated.Values), Usage: "let a `SERVICE` go back to its earlier image although its own data stays; may be repeated"}
	dryRun := &ucli.BoolFlag{Name: "dry-run", Usage: "only show which data and which revision would come back"}
	undo := &ucli.BoolFlag{Name: "undo", Usage: "bring back the data and the revision that the last restore has replaced"}
	return []*ucli.Command{{
		Name: "move", ArgsUsage: "NAME SERVICE...", Usage: "Move Compose services with their data to another node", Description: "sudo nodectl group move shop db --to node2",
		Flags: []ucli.Flag{to, share, split, ctl.CredentialsFlag()}, Action: g.withTransfers(2, g.move),
	}, {
		Name: "backup", ArgsUsage: "NAME [SERVICE...]", Usage: "Back up the data of Compose services now", Description: "sudo nodectl group backup shop",
		Flags: []ucli.Flag{accept, ctl.CredentialsFlag()}, Action: g.withTransfers(1, backUp),
	}, {
		Name: "snapshots", ArgsUsage: "NAME [SERVICE...]", Usage: "List the backups of Compose services", Description: "sudo nodectl group snapshots shop db",
		Flags: []ucli.Flag{file, files, envFile, profile, ctl.FormatFlag(), ctl.CredentialsFlag()}, Action: g.withTransfers(1, g.snapshots),
	}, {
		Name: "restore", ArgsUsage: "NAME [SERVICE...]", Usage: "Bring Compose services back from a backup, and keep what that replaces",
		Description: "sudo nodectl group restore shop db --snapshot 4f1c9a2e\nsudo nodectl group restore shop --to node3 -f compose.yaml\nsudo nodectl group restore shop --undo",
		Flags:       []ucli.Flag{to, snapshot, dataOnly, trust, incomplete, loadTimeout, undo, dryRun, file, files, envFile, profile, empty, share, split, downgrade, ctl.CredentialsFlag()}, Action: g.withTransfers(1, g.restore),
	}, {
		Name: "run-job", ArgsUsage: "NAME SERVICE", Usage: "Run a Compose service that has a schedule now", Description: "sudo nodectl group run-job shop report",
		Flags: []ucli.Flag{ctl.CredentialsFlag()}, Action: g.withTransfers(2, g.runJob),
	}}
}

// withTransfers takes the least number of operands. The first is a group, and the others are its services.
func (g groupVerbs) withTransfers(operands int, action func(*ucli.Context, group.Transfers) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if err := ctl.WantOperands(ctx, operands, max(operands, ctx.NArg())); err != nil {
			return err
		}
		if err := registry.CheckName(ctx.Args().First()); err != nil {
			return cli.Usagef("%w", err)
		}
		if _, err := ctl.OperatorAccess(ctx); err != nil {
			return err
		}
		return ctl.WithStore(ctx, func(store *clientv3.Client) error {
			c, err := g.open(ctx, store)
			if err != nil {
				return ctl.ExplainStore(ctx, err)
			}
			c.ShareData, c.SplitData = repeated.Of(ctx, "share-data"), repeated.Of(ctx, "split-data")
			return ctl.ExplainStore(ctx, action(ctx, g.transfers(ctx, store, c)))
		})
	}
}

func (g groupVerbs) transfers(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog) group.Transfers {
	shown := time.Now()
	return group.Transfers{
		Catalog: c, Store: store, Author: ctl.Author(ctx),
		Dial: func(ctx context.Context, n registry.Node, path, protocol string) (io.ReadWriteCloser, error) {
			return fanout.Upgrade(ctx, fanout.Request{Access: c.Access, Method: http.MethodPost, Path: path, Protocol: protocol, Timeout: time.Minute}, n)
		},
		Foresee: func(ctx context.Context, d group.Draft) error { return g.foresee(ctx, c, d) },
		Say:     func(line string) { g.say("%s", line) },
		Progress: func(bytes, total int64) {
			if time.Since(shown) < progressInterval {
				return
			}
			shown = time.Now()
			line := size.Human(uint64(bytes))
			if bytes < total {
				line += fmt.Sprintf(" of %s (%d%%)", size.Human(uint64(total)), 100*bytes/total)
			}
			g.say("  %s", line)
		},
	}
}

func (g groupVerbs) move(ctx *ucli.Context, t group.Transfers) error {
	name, to := ctx.Args().First(), ctx.String("to")
	if to == "" {
		return cli.Usagef("missing node: give --to NODE")
	}
	return g.followTransfer(ctx, t, func(call context.Context) (rollout.Revision, error) { return t.Move(call, name, ctx.Args().Tail(), to) })
}

// followTransfer follows the revision that a transfer stores. An interrupt lets that end its claim, so that a stopped service starts again at once.
func (g groupVerbs) followTransfer(ctx *ucli.Context, t group.Transfers, store func(context.Context) (rollout.Revision, error)) error {
	name := ctx.Args().First()
	interruptible, stop := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
	r, err := store(interruptible)
	stop()
	if err != nil && local.NoQuorum(err) {
		g.warnf("the move may or may not have been stored; if it was not, the services start again where they were; see 'nodectl group status %s'", name)
	}
	if err != nil {
		return err
	}
	g.say("%s: stored revision %d", name, r.Number)
	if err := g.follow(ctx.Context, t.Store, name, r.Number); err != nil {
		return err
	}
	if to := ctx.String("to"); to != "" && t.Draft(name, nil).OnlyNode() == "" {
		g.say("%s: before the next 'set', make sure that the constraints in the Compose file match %s", name, to)
	}
	return g.repair(ctx.Context, t.Store, t.Catalog, name)
}
