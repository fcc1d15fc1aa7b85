package nodectl

import (
	"context"
	"errors"
	"fmt"
	"strings"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
)

// exitDiffers is the status of a dry run that found something to do. 1 and 2 are errors.
const exitDiffers = 3

func (g groupVerbs) applyCommand() *ucli.Command {
	return &ucli.Command{
		Name: "apply", Usage: "Make the groups equal to a directory of configs", ArgsUsage: "DIR",
		Description: "sudo nodectl apply cluster/ --dry-run\nsudo nodectl apply cluster/ --prune",
		Flags: append([]ucli.Flag{
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show the changes; exit with 3 if there are any"},
			&ucli.BoolFlag{Name: "prune", Usage: "also delete the groups that the directory does not have"},
			&ucli.BoolFlag{Name: "keep-going", Usage: "after a group has failed, still roll out the others, but delete none"},
			noBackupFlag(),
			ctl.CredentialsFlag(),
		}, scopedConsentFlags()...),
		Action: func(ctx *ucli.Context) error {
			if err := ctl.WantOperands(ctx, 1, 1); err != nil {
				return err
			}
			return ctl.WithStore(ctx, func(store *clientv3.Client) error { return ctl.ExplainStore(ctx, g.apply(ctx, store)) })
		},
	}
}

// open returns the groups, as the caller's credentials may see and set them.
func (g groupVerbs) open(ctx *ucli.Context, store *clientv3.Client) (*group.Catalog, error) {
	access, err := ctl.FindAccess(ctx)
	if err != nil {
		return nil, err
	}
	c, err := group.OpenAs(ctx.Context, store, access, g.applets)
	if err != nil {
		return nil, err
	}
	c.Context = ctl.SelectedCluster(ctx).Name
	c.Warn = func(text string) { g.warnf("%s", text) }
	return c, nil
}

func (g groupVerbs) apply(ctx *ucli.Context, store *clientv3.Client) error {
	c, err := g.open(ctx, store)
	if err != nil {
		return err
	}
	dir, err := c.ReadDirectoryWith(ctx.Context, ctx.Args().First(), g.Err, func(name string, all []string) error {
		scopeConsents(ctx, c, name)
		return checkScopes(ctx, all)
	})
	if err != nil {
		return err
	}
	drafts := dir.Changes
	for _, deletion := range dir.Extra {
		if ctx.Bool("prune") {
			drafts = append(drafts, deletion)
		} else {
			g.say("%s: not in the directory; --prune deletes it", deletion.Group)
		}
	}
	for _, name := range dir.Unchanged {
		g.say("%s: unchanged", name)
		g.warnOfNodes(ctx.Context, store, name)
	}
	if ctx.Bool("dry-run") {
		return g.preview(ctx, c, drafts)
	}
	var failures error
	for i, d := range drafts {
		goesOn := ctx.Bool("keep-going") && d.Text != nil // a group that has failed may be the successor of a deleted one
		if failures != nil && !goesOn {
			return withRemaining(failures, drafts[i:])
		}
		scopeConsents(ctx, c, d.Group)
		failures = errors.Join(failures, g.rollOut(ctx, store, c, d))
	}
	if failures != nil {
		return failures
	}
	return g.awaitUnchanged(ctx.Context, store, c, dir.Unchanged)
}

func (g groupVerbs) preview(ctx *ucli.Context, c *group.Catalog, drafts []group.Draft) error {
	for _, d := range drafts {
		scopeConsents(ctx, c, d.Group)
		p, err := c.Plan(ctx.Context, d)
		if err != nil {
			return fmt.Errorf("group %s: %w", d.Group, err)
		}
		if d.Text == nil {
			g.say("%s: would be deleted", d.Group)
		} else {
			g.say("%s: would get revision %d; selector %s; %d at a time; timeout %v; settle %v", d.Group, d.Number, describeSelector(d.Revision), d.Parallel, d.Timeout, d.Settle)
		}
		if err := g.printPlan(ctx, p); err != nil {
			return err
		}
		if err := g.foreseeSteps(ctx.Context, c, d, func(serviceStep) bool { return true }); err != nil {
			return err
		}
	}
	if len(drafts) > 0 {
		return cli.Exit(exitDiffers)
	}
	return nil
}

func (g groupVerbs) rollOut(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) error {
	if err := c.Reload(ctx.Context, d); err != nil {
		return fmt.Errorf("group %s: %w", d.Group, err)
	}
	if err := g.foresee(ctx.Context, c, d); err != nil {
		return err
	}
	if err := g.backUpBefore(ctx, store, c, d); err != nil {
		return err
	}
	finish, err := g.prepareProxy(ctx, store, c, d)
	if err != nil {
		return err
	}
	defer finish()
	r, _, err := setAmongOthers(ctx, c, d)
	if err != nil {
		return fmt.Errorf("group %s: %w", d.Group, err)
	}
	g.say("%s: stored revision %d", d.Group, r.Number)
	return g.concludeDeploy(ctx, store, c, d.Group, r)
}

func withRemaining(err error, drafts []group.Draft) error {
	var names []string
	for _, d := range drafts {
		names = append(names, d.Group)
	}
	if len(names) == 0 {
		return err
	}
	return fmt.Errorf("%w; these groups were left as they are: %s", err, strings.Join(names, " "))
}

// awaitUnchanged follows the groups whose rollout an earlier run has left going, and fails for one
// that runs nowhere. It comes last, so that such a group holds up no other.
func (g groupVerbs) awaitUnchanged(ctx context.Context, store *clientv3.Client, c *group.Catalog, names []string) error {
	statuses, err := group.List(ctx, store)
	if err != nil {
		return err
	}
	done := map[string]int{}
	for _, s := range statuses {
		if s.Settled() && s.Problem == "" && !hasFailed(s) {
			done[s.Name] = s.Target.Number
		}
	}
	for _, name := range names {
		spec, _, err := c.History(name)
		if err == nil && done[name] != spec.Latest().Number {
			err = g.follow(ctx, store, name, spec.Latest().Number)
		}
		if err == nil {
			err = g.repair(ctx, store, c, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
