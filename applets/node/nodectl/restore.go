//go:build !client

package nodectl

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// restoreFlags are those of init that make it a restore.
func restoreFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "from-backup", Usage: "restore the cluster from `SOURCE`: a directory or s3:// URL of backups, or a snapshot file"},
		&ucli.GenericFlag{Name: "identity", Value: new(repeated.Values), Usage: "`FILE` with the private age keys of encrypted backups; may be repeated"},
		&ucli.Int64Flag{Name: "to-revision", DefaultText: "the newest", Usage: "restore the last state that had this `REVISION`"},
		&ucli.StringFlag{Name: "to-time", Usage: "restore the state at this `TIME`, such as 2026-05-01T12:00:00Z"},
		&ucli.StringFlag{Name: "store-id", DefaultText: "the one that has the cluster", Usage: "use the backups of the store with this `ID`"},
		&ucli.BoolFlag{Name: "set-aside", Usage: "restore although this node's store has keys; it is kept in /var/lib/kvd.before-restore-TIME"},
	}
}

// timeoutOf returns --timeout. Its default does not limit a restore, which takes as long as the backup is large.
func timeoutOf(ctx *ucli.Context) time.Duration {
	if ctx.IsSet("from-backup") && !ctx.IsSet("timeout") {
		return 24 * time.Hour
	}
	return ctx.Duration("timeout")
}

func backupOf(ctx *ucli.Context) (b join.Backup, err error) {
	for _, name := range []string{"from-backup", "identity", "to-time"} {
		if ctx.IsSet(name) && strings.TrimSpace(ctx.String(name)) == "" {
			return b, cli.Usagef("--%s is empty", name)
		}
	}
	b.Location = ctx.String("from-backup")
	if !strings.Contains(b.Location, "://") {
		b.Location, err = filepath.Abs(b.Location)
		if err != nil {
			return b, err
		}
	}
	b.Identities = repeated.Of(ctx, "identity")
	b.Point.Revision = ctx.Int64("to-revision")
	if ctx.IsSet("to-revision") && b.Point.Revision < 1 {
		return b, cli.Usagef("invalid --to-revision: revisions start at 1")
	}
	if ctx.IsSet("to-time") {
		b.Point.Time, err = date.Parse(ctx.String("to-time"), time.Now())
		if err != nil {
			return b, cli.Usagef("invalid --to-time: %w", err)
		}
	}
	if ctx.IsSet("store-id") {
		b.Point.Store, err = strconv.ParseUint(ctx.String("store-id"), 16, 64)
		if err != nil || b.Point.Store == 0 {
			return b, cli.Usagef("invalid --store-id: expected an ID as 'kvctl backup list' prints it")
		}
	}
	return b, nil
}

func (c clusterVerbs) restore(ctx *ucli.Context) error {
	if err := cmp.Or(ctl.Exclusive(ctx, "from-backup", "replicas", "cert-lifetime"), ctl.Exclusive(ctx, "to-revision", "to-time")); err != nil {
		return err
	}
	backup, err := backupOf(ctx)
	if err != nil {
		return err
	}
	return c.takeOver(ctx, func(ctx context.Context, h join.Host, o join.Options) error { return h.Restore(ctx, backup, o) })
}

func (c clusterVerbs) recover(ctx *ucli.Context) error {
	if _, err := local.FindRoot().State(); err != nil {
		return err
	}
	if !ctx.Bool("yes") && !c.Ask("writes that only other replicas have will be lost; make this node the only replica") {
		return errors.New("nothing was changed; --yes agrees without a question")
	}
	return c.takeOver(ctx, func(ctx context.Context, h join.Host, o join.Options) error { return h.Recover(ctx, o.Subnet) })
}

// takeOver is enter for a step that leaves this node as the only replica, and says what is left to do.
func (c clusterVerbs) takeOver(ctx *ucli.Context, step func(context.Context, join.Host, join.Options) error) error {
	return c.enter(ctx, func(ctx context.Context, h join.Host, o join.Options) error {
		if err := step(ctx, h, o); err != nil {
			return err
		}
		s, err := h.Root.State()
		if err != nil {
			return err
		}
		c.note("this node is the only replica, and all join tokens have ended")
		if lost := s.LostReplicas(); len(lost) > 0 {
			c.note("these nodes had replicas, and get new ones if they return; otherwise join new nodes in their place, or remove them: %s", strings.Join(lost, " "))
		}
		return nil
	})
}
