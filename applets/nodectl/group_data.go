package nodectl

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/applets/nodectl/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/size"
)

const progressInterval = 2 * time.Second

// dataCommands are the verbs of `nodectl group` for the data of Compose services.
func (g groupVerbs) dataCommands(file, files, envFile, profile, empty, share, split ucli.Flag) []*ucli.Command {
	to := &ucli.StringFlag{Name: "to", Usage: "the `NODE` that gets the data"}
	snapshot := &ucli.StringFlag{Name: "snapshot", Usage: "the `ID` of the backup (default: the latest)"}
	return []*ucli.Command{{
		Name: "move", ArgsUsage: "NAME SERVICE...", Usage: "Move Compose services with their data to another node", Description: "sudo nodectl group move shop db --to node2",
		Flags: []ucli.Flag{to, share, split, credentialsFlag()}, Action: g.withTransfers(2, g.move),
	}, {
		Name: "backup", ArgsUsage: "NAME [SERVICE...]", Usage: "Back up the data of Compose services now", Description: "sudo nodectl group backup shop",
		Flags: []ucli.Flag{credentialsFlag()}, Action: g.withTransfers(1, backUp),
	}, {
		Name: "snapshots", ArgsUsage: "NAME [SERVICE...]", Usage: "List the backups of Compose services", Description: "sudo nodectl group snapshots shop db",
		Flags: []ucli.Flag{file, files, envFile, profile, formatFlag(), credentialsFlag()}, Action: g.withTransfers(1, g.snapshots),
	}, {
		Name: "restore", ArgsUsage: "NAME SERVICE...", Usage: "Give Compose services the data of a backup, and keep what that replaces",
		Description: "sudo nodectl group restore shop db --snapshot 4f1c9a2e\nsudo nodectl group restore shop db --to node3 -f compose.yaml",
		Flags:       []ucli.Flag{to, snapshot, file, files, envFile, profile, empty, share, split, credentialsFlag()}, Action: g.withTransfers(2, g.restore),
	}}
}

// withTransfers takes the least number of operands. The first is a group, and the others are its services.
func (g groupVerbs) withTransfers(operands int, action func(*ucli.Context, group.Transfers) error) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if err := wantOperands(ctx, operands, max(operands, ctx.NArg())); err != nil {
			return err
		}
		if err := registry.CheckName(ctx.Args().First()); err != nil {
			return cli.Usagef("%w", err)
		}
		if _, err := operatorAccess(ctx); err != nil {
			return err
		}
		return withStore(ctx, func(store *clientv3.Client) error {
			c, err := g.open(ctx, store)
			if err != nil {
				return explainStore(ctx, err)
			}
			c.ShareData, c.SplitData = repeated.Of(ctx, "share-data"), repeated.Of(ctx, "split-data")
			return explainStore(ctx, action(ctx, g.transfers(ctx, store, c)))
		})
	}
}

func (g groupVerbs) transfers(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog) group.Transfers {
	shown := time.Now()
	return group.Transfers{
		Catalog: c, Store: store, Author: author(ctx),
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
	if err != nil {
		return err
	}
	g.say("%s: stored revision %d", name, r.Number)
	if err := g.follow(ctx.Context, t.Store, name, r.Number); err != nil {
		return err
	}
	if to := ctx.String("to"); to != "" {
		g.say("%s: before the next 'set', make sure that the constraints in the Compose file match %s", name, to)
	}
	return g.repair(ctx.Context, t.Store, t.Catalog, name)
}

func backUp(ctx *ucli.Context, t group.Transfers) error {
	return t.BackUp(ctx.Context, ctx.Args().First(), ctx.Args().Tail())
}

// draftOrCurrent returns a draft without a text if no file is given.
func (g groupVerbs) draftOrCurrent(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if !slices.ContainsFunc([]string{"file", "files-dir", "env-file", "profile"}, ctx.IsSet) {
		return group.Draft{Group: ctx.Args().First()}, nil
	}
	return g.fromFile(ctx, c)
}

func (g groupVerbs) snapshots(ctx *ucli.Context, t group.Transfers) error {
	d, err := g.draftOrCurrent(ctx, t.Catalog)
	if err != nil {
		return err
	}
	all, err := t.Snapshots(ctx.Context, d, ctx.Args().Tail())
	if err != nil {
		return err
	}
	rows := [][]string{{"SERVICE", "ID", "TIME", "GROUP", "TAGS", "PATHS"}}
	for _, s := range all {
		tags, paths := strings.Join(s.Tags, ","), strings.Join(s.Paths, ",")
		rows = append(rows, []string{s.Service, oneLine(fmt.Sprintf("%.8s", s.ID)), s.Time.UTC().Format(time.RFC3339), oneLine(s.Group), oneLine(tags), oneLine(paths)})
	}
	return printRows(g.Out, ctx, all, rows)
}

func (g groupVerbs) restore(ctx *ucli.Context, t group.Transfers) error {
	services, snapshot := ctx.Args().Tail(), ctx.String("snapshot")
	if ctx.IsSet("snapshot") && (len(services) > 1 || snapshot == "") {
		return cli.Usagef("--snapshot takes the ID of one service's backup; 'nodectl group snapshots' lists them")
	}
	t.EmptyVolumes = repeated.Of(ctx, "empty-volumes")
	d, err := g.draftOrCurrent(ctx, t.Catalog)
	if err != nil {
		return err
	}
	return g.followTransfer(ctx, t, func(call context.Context) (rollout.Revision, error) {
		return t.Restore(call, d, services, snapshot, ctx.String("to"))
	})
}

// reports is empty for a group that is no Compose project, and for those who may not read its services.
func (g groupVerbs) reports(ctx *ucli.Context, store *clientv3.Client, s rollout.Status) []group.ServiceReport {
	if len(s.Goal().Services) == 0 {
		return nil
	}
	limited := *ctx
	var cancel context.CancelFunc
	limited.Context, cancel = context.WithTimeout(ctx.Context, 5*time.Second)
	defer cancel()
	c, err := g.open(&limited, store)
	if err != nil {
		return nil
	}
	all, err := c.Reports(limited.Context, s.Name)
	if err != nil {
		g.warnf("cannot tell which data has backups: %v", err)
	}
	return all
}

func (g groupVerbs) sayReports(all []group.ServiceReport) {
	for _, r := range all {
		if len(r.Unsaved) > 0 {
			g.say("no backup: %s of service %s", strings.Join(r.Unsaved, " and "), r.Service)
		}
		if len(r.Dumped) > 0 {
			g.say("no backup: whatever the dump of service %s leaves out of %s", r.Service, strings.Join(r.Dumped, " and "))
		}
		if r.Kind == "" {
			continue
		}
		line := "has not succeeded yet"
		if !r.Succeeded.IsZero() {
			line = "last succeeded at " + r.Succeeded.UTC().Format(time.RFC3339)
		}
		if r.Failure != "" {
			line += "; the last run has failed: " + r.Failure
		}
		g.say("%s of %s (%s): %s", r.Kind, r.Service, r.Schedule, line)
	}
}

func isAboutRuns(problem, name string) bool {
	return strings.HasPrefix(problem, "backup "+name+"/") || strings.HasPrefix(problem, "job "+name+"/")
}
