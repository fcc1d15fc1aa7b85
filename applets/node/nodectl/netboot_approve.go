//go:build !client

package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/netboot"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/token"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

func approvalFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "config", Usage: "the installed node's config `FILE`"},
		&ucli.StringFlag{Name: "files-dir", Aliases: []string{"d"}, Usage: "read Butane's local files from `DIR` (default: the config's directory)"},
		&ucli.StringFlag{Name: "name", Usage: "the host name and node `NAME`, for a single host"},
		&ucli.StringSliceFlag{Name: "label", Usage: "grant the node the label `KEY=VALUE`, and so the secrets for that label; may be repeated"},
		&ucli.BoolFlag{Name: "replica", Usage: "the node may get a replica, and so the CA's key (default: it is a watcher)"},
		&ucli.BoolFlag{Name: "no-join", Usage: "give the host no join token, only --config"},
		&ucli.StringFlag{Name: "disk", Value: "auto", Usage: "the `RULE` that chooses the disk, such as size>=100G,model=Samsung*"},
		&ucli.BoolFlag{Name: "erase", Usage: "erase that disk even if it holds data or corebox"},
		&ucli.DurationFlag{Name: "ttl", Value: 24 * time.Hour, DefaultText: "24h", Usage: "the approval expires after `DURATION`"},
	}
}

func hostOperands(ctx *ucli.Context) (ids []netboot.ID, err error) {
	if err := ctl.WantOperands(ctx, 1, max(1, ctx.NArg())); err != nil {
		return nil, err
	}
	for _, text := range ctx.Args().Slice() {
		id, err := netboot.ParseID(text)
		if err != nil {
			return nil, cli.Usagef("%w", err)
		}
		ids = lists.AppendNew(ids, id)
	}
	return ids, nil
}

func checkDiskRule(rule string) error {
	for term := range strings.SplitSeq(rule, ",") {
		key, _, _ := strings.Cut(strings.TrimSpace(term), "=")
		if key == "erase" || key == "reinstall" {
			return fmt.Errorf("invalid --disk: use --erase in place of %s", key)
		}
	}
	const maxRule = 400 // the server appends to it
	if len(rule) > maxRule {
		return fmt.Errorf("invalid --disk: it is longer than %d bytes", maxRule)
	}
	_, err := installer.ParseRule(rule)
	return err
}

func approvalOf(ctx *ucli.Context, hosts int) (a netboot.Approval, err error) {
	ttl := ctx.Duration("ttl")
	a = netboot.Approval{
		Expires: time.Now().Add(ttl).UTC().Truncate(time.Second), Disk: ctx.String("disk"), Erase: ctx.Bool("erase"),
		Name: ctx.String("name"), Join: !ctx.Bool("no-join"), Replica: ctx.Bool("replica"),
	}
	a.Labels, err = labels.ParseNew(strings.Join(ctx.StringSlice("label"), ","))
	if err == nil && ctx.IsSet("name") {
		err = registry.CheckName(a.Name)
	}
	err = cmp.Or(err, checkDiskRule(a.Disk))
	switch {
	case err != nil:
		return a, cli.Usagef("%w", err)
	case ttl < time.Minute || ttl > token.MaxTTL:
		return a, cli.Usagef("an approval lasts from 1m to 366d, not %v", span.Format(ttl))
	case a.Name != "" && hosts > 1:
		return a, cli.Usagef("--name is for a single host")
	case !a.Join && !ctx.IsSet("config"):
		return a, cli.Usagef("--no-join needs --config, or nobody could log in to the node")
	case ctx.IsSet("files-dir") && !ctx.IsSet("config"):
		return a, cli.Usagef("--files-dir needs --config")
	}
	return a, ctl.Exclusive(ctx, "no-join", "label", "replica")
}

func (c netbootVerbs) configOf(ctx *ucli.Context, a netboot.Approval) ([]byte, error) {
	if !ctx.IsSet("config") {
		return nil, nil
	}
	d, err := provision.ReadDocument(ctx.String("config"), ctx.String("files-dir"))
	if err != nil {
		return nil, cli.Cannot("read", ctx.String("config"), err)
	}
	text, err := d.Bundle(c.applets, c.Err)
	if err != nil {
		return nil, err
	}
	return text, netboot.CheckConfig(a, text)
}

// checkJoin finds now what would otherwise fail after a disk has been erased.
func checkJoin(ctx *ucli.Context, name string) error {
	isTaken := false
	err := asNetbootOperator(ctx.Context, ctx, func(call context.Context, a authority.Authority) error {
		_, err := a.Tickets(call)
		if err != nil || name == "" {
			return err
		}
		_, _, err = registry.Get(call, a.Store, name)
		isTaken = err == nil
		if errors.As(err, new(registry.UnknownError)) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot make join tokens: %w; to install without joining, pass --no-join", err)
	}
	if isTaken {
		return fmt.Errorf("the name %s is taken: choose another, or run 'sudo nodectl remove %[1]s' first", name)
	}
	return nil
}

// checkPromised refuses a name that another host is about to get.
func checkPromised(dir netboot.Dir, id netboot.ID, name string) error {
	hosts, err := dir.List(time.Now())
	for _, h := range hosts {
		over := h.State == netboot.Joined || h.State == netboot.Failed || h.State == netboot.Expired
		if name != "" && h.Name == name && h.ID != id && !over {
			return fmt.Errorf("the name %s is taken by the approval of %s: choose another, or forget that host", name, h.ID)
		}
	}
	return err
}

func (c netbootVerbs) approve(ctx *ucli.Context) error {
	ids, err := hostOperands(ctx)
	if err != nil {
		return err
	}
	approval, err := approvalOf(ctx, len(ids))
	if err != nil {
		return err
	}
	config, err := c.configOf(ctx, approval)
	if err != nil {
		return err
	}
	dir := netbootDirOf(ctx)
	if err := checkPromised(dir, ids[0], approval.Name); err != nil {
		return err
	}
	if approval.Join {
		if err := checkJoin(ctx, approval.Name); err != nil {
			return err
		}
	}
	for _, id := range ids {
		oldToken, err := dir.Approve(id, approval, config)
		c.revoke(ctx, id, oldToken)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(c.Out, "%s is approved until %s\n", id, approval.Expires.Format(time.RFC3339)) // Flush reports the error
	}
	if approval.Replica {
		c.note("whoever on that network poses as an approved host may get a replica, and so the CA's key")
	}
	c.noteNoServer(dir)
	return c.Out.Flush()
}

func (c netbootVerbs) forget(ctx *ucli.Context) error {
	ids, err := hostOperands(ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		oldToken, err := netbootDirOf(ctx).Forget(id)
		c.revoke(ctx, id, oldToken)
		if err != nil {
			c.note("%v", err)
			c.Fail()
		}
	}
	return nil
}

// revoke ends the token of an approval that is gone. If it cannot, the command goes on and fails.
func (c netbootVerbs) revoke(ctx *ucli.Context, id netboot.ID, text string) {
	t, err := token.Parse(text)
	if err != nil || time.Now().After(t.Expires) {
		return // there is none
	}
	err = asNetbootOperator(ctx.Context, ctx, func(call context.Context, a authority.Authority) error {
		_, err := netboot.Revoke(call, a, text, time.Now())
		return err
	})
	if err != nil {
		c.note("cannot revoke the earlier token of %s: %v; it is valid until %s, or until 'nodectl ticket --revoke %s'", id, err, t.Expires.Format(time.RFC3339), t.ID())
		c.Fail()
	}
}
