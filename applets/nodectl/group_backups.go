package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
	"github.com/corebox-os/corebox/pkg/size"
)

func noBackupFlag() ucli.Flag {
	return &ucli.BoolFlag{Name: "no-backup", Usage: "take no backup before a step that cannot be undone"}
}

// backUpBefore comes after a draft was foreseen, and before it is stored.
func (g groupVerbs) backUpBefore(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) error {
	if ctx.Bool("no-backup") {
		return nil
	}
	return g.transfers(ctx, store, c).BackUpBefore(ctx.Context, d)
}

// concludeDeploy tries the repositories while the rollout begins, and concludes that unless --no-wait is given.
func (g groupVerbs) concludeDeploy(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, name string, r rollout.Revision) error {
	t := g.transfers(ctx, store, c)
	t.TryRepositories(ctx.Context, name, r)
	if !ctx.Bool("no-wait") {
		if err := g.conclude(ctx.Context, store, c, name, r); err != nil {
			return err
		}
	}
	t.CheckBackups(ctx.Context, name, r)
	return nil
}

func (g groupVerbs) runJob(ctx *ucli.Context, t group.Transfers) error {
	if err := ctl.WantOperands(ctx, 2, 2); err != nil {
		return err
	}
	name, service := ctx.Args().First(), ctx.Args().Get(1)
	if err := t.RunJob(ctx.Context, name, service); err != nil {
		return err
	}
	g.say("%s: the job %s has succeeded", name, service)
	return nil
}

func backUp(ctx *ucli.Context, t group.Transfers) error {
	if ctx.Bool("accept-size") {
		return t.AcceptSize(ctx.Context, ctx.Args().First(), ctx.Args().Tail())
	}
	return t.BackUp(ctx.Context, ctx.Args().First(), ctx.Args().Tail())
}

// draftOrCurrent returns a draft without a text if no file is given.
func (g groupVerbs) draftOrCurrent(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if g.app != nil {
		return g.app.draftIfGone(ctx, c)
	}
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
	rows := [][]string{{"SERVICE", "ID", "TIME", "GROUP", "TAGS", "PATHS", "SIZE", "REVISION", "TRIAL"}}
	for _, s := range all {
		tags := strings.Join(slices.DeleteFunc(slices.Clone(s.Tags), isInternalTag), ",")
		paths := strings.Join(slices.DeleteFunc(slices.Clone(s.Paths), func(name string) bool { return name == "/definition.json" }), ",")
		amount, revision := "-", "-"
		if s.Bytes > 0 {
			amount = size.Human(uint64(s.Bytes))
		}
		if s.Revision > 0 {
			revision = strconv.Itoa(s.Revision)
		}
		rows = append(rows, []string{s.Service, ctl.OneLine(fmt.Sprintf("%.8s", s.ID)), s.Time.UTC().Format(time.RFC3339), ctl.OneLine(s.Group), ctl.OneLine(tags), ctl.OneLine(paths), amount, revision, ctl.OneLine(cmp.Or(s.Trial, "-"))})
	}
	return ctl.PrintRows(g.Out, ctx, all, rows)
}

// isInternalTag selects those that have a column of their own, or that only a restore reads.
func isInternalTag(tag string) bool {
	key, _, hasValue := strings.Cut(tag, "=")
	return hasValue && slices.Contains([]string{"bytes", "point", "recipe", "revision", "run", "tree", "trial"}, key)
}

var errDryRun = errors.New("this is a dry run")

func (g groupVerbs) restore(ctx *ucli.Context, t group.Transfers) (err error) {
	name := ctx.Args().First()
	r := group.Recovery{Services: ctx.Args().Tail(), Snapshot: ctx.String("snapshot"), To: ctx.String("to"), DataOnly: ctx.Bool("data-only"), Undo: ctx.Bool("undo")}
	r.TrustsSnapshot, r.LoadTimeout = ctx.Bool("trust-snapshot"), ctx.Duration("load-timeout")
	r.AcceptsGaps = ctx.Bool("accept-incomplete")
	switch {
	case ctx.IsSet("load-timeout") && r.LoadTimeout <= 0:
		return cli.Usagef("--load-timeout takes a positive duration, such as 12h")
	case ctx.IsSet("snapshot") && r.Snapshot == "":
		return cli.Usagef("--snapshot takes the ID of a backup; 'nodectl group snapshots' lists them")
	case r.Undo && (len(r.Services) > 0 || slices.ContainsFunc([]string{"snapshot", "to", "data-only", "trust-snapshot", "accept-incomplete", "load-timeout"}, ctx.IsSet)), r.Undo && g.app == nil && ctx.IsSet("file"):
		return cli.Usagef("--undo takes back the whole of the last restore, so it takes no service, node or file, and no option about a snapshot")
	}
	t.EmptyVolumes, t.Downgrade = repeated.Of(ctx, "empty-volumes"), repeated.Of(ctx, "downgrade")
	r.Draft, err = g.draftOrCurrent(ctx, t.Catalog)
	if err != nil {
		return err
	}
	t.Foresee = func(call context.Context, d group.Draft) error { // another image starts on other data than the nodes see
		return g.foreseeSteps(call, t.Catalog, d, func(s serviceStep) bool { return s.Action == "migrate" })
	}
	r.Confirm = func() error {
		if ctx.Bool("dry-run") {
			return errDryRun
		}
		if g.app != nil {
			return g.app.agreeToRestore(ctx, t.Catalog)
		}
		return nil
	}
	r.Follow = func(stored rollout.Revision) error {
		g.say("%s: stored revision %d", name, stored.Number)
		following, stop := g.withProgress(ctx.Context, t.Store, t.Catalog, name)
		defer stop()
		return following.conclude(ctx.Context, t.Store, t.Catalog, name, stored)
	}
	switch err := t.Recover(ctx.Context, r); {
	case errors.Is(err, errDryRun):
		return nil
	case err != nil && r.Draft.Text == nil && strings.Contains(err.Error(), "cannot list the backups"):
		option := "--file"
		if g.app != nil {
			option = "--deploy"
		}
		return fmt.Errorf("%w; that was with the deployed backup settings, and %s takes those of your Compose file", err, option)
	case err != nil:
		return err
	case r.To != "" && t.Draft(name, nil).OnlyNode() == "":
		g.say("%s: before the next 'set', make sure that the constraints in the Compose file match %s", name, r.To)
	}
	return g.serveRestored(ctx, t.Store, name)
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
	points := map[string]bool{}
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
		switch {
		case r.Kind != "backup" || r.Succeeded.IsZero():
		case r.Proved.IsZero():
			line += "; no snapshot has passed a trial"
		default:
			line += "; at " + r.Proved.UTC().Format(time.RFC3339) + " a snapshot was " + r.Proof
		}
		if r.Warning != "" {
			line += "; " + r.Warning
		}
		if r.Point != "" {
			points[r.Point] = true
		}
		if r.Failure != "" {
			line += "; the last run has failed: " + r.Failure
		}
		g.say("%s of %s (%s): %s", r.Kind, r.Service, r.Schedule, line)
	}
	if len(points) > 1 {
		g.say("the last backups are not of one point in time")
	}
}

func isAboutRuns(problem, name string) bool {
	return strings.HasPrefix(problem, "backup "+name+"/") || strings.HasPrefix(problem, "job "+name+"/")
}
