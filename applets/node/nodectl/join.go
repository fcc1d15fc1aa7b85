package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/token"
)

func (c clusterVerbs) joinCommands() []*ucli.Command {
	entering := func(more ...ucli.Flag) []ucli.Flag {
		return append([]ucli.Flag{
			&ucli.StringFlag{Name: "name", Usage: "the node's `NAME` (default: the host name, with a suffix if that is taken)"},
			&ucli.StringFlag{Name: "subnet", Usage: "advertise the node's address in `CIDR`"},
			&ucli.StringSliceFlag{Name: "label", Usage: "give the node the label `KEY=VALUE`; may be repeated"},
			ctl.TimeoutFlag(2 * time.Minute),
		}, more...)
	}
	return []*ucli.Command{
		{
			Name: "init", Usage: "Start a cluster on this node, or restore one from a backup",
			Description: "sudo nodectl init --subnet 10.0.0.0/24\nsudo nodectl init --from-backup s3://backups/kvd --identity key.txt",
			Flags: append(entering(
				&ucli.IntFlag{Name: "replicas", Value: registry.DefaultReplicas, Usage: "`NUMBER` of nodes that hold a replica of the store; later ones only watch"},
				&ucli.DurationFlag{Name: "cert-lifetime", Value: registry.DefaultCertLifetime, Usage: "`DURATION` of nodes' certificates, which are renewed after half of it"},
			), restoreFlags()...),
			Action: c.init,
		}, {
			Name: "ticket", Usage: "Print a join token", Description: "sudo nodectl ticket --uses 2\nnodectl ticket --new --peers 10.0.0.1,10.0.0.2,10.0.0.3",
			Flags: []ucli.Flag{
				&ucli.DurationFlag{Name: "ttl", Value: time.Hour, DefaultText: "1h; 24h with --new", Usage: "the token expires after `DURATION`, such as 7d"},
				&ucli.IntFlag{Name: "uses", Value: 1, DefaultText: "1; one for each peer with --new", Usage: "`NUMBER` of nodes that may join"},
				&ucli.BoolFlag{Name: "watcher", Usage: "its nodes never get a replica, and so never the CA's key"},
				&ucli.StringSliceFlag{Name: "label", Usage: "grant its nodes the label `KEY=VALUE`, and so the secrets for that label; may be repeated"},
				&ucli.StringFlag{Name: "name", Usage: "admit one node under this `NAME`, and so grant it the labels that corebox.yaml has for that name"},
				&ucli.BoolFlag{Name: "new", Usage: "make a token for a cluster that does not exist yet; the first of --peers starts it"},
				&ucli.StringSliceFlag{Name: "peers", Usage: "`ADDRESSES` of the first nodes, for --new"},
				&ucli.BoolFlag{Name: "list", Usage: "list the tokens"},
				&ucli.StringFlag{Name: "revoke", Usage: "revoke the token with this `ID`"},
				ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(20 * time.Second),
			},
			Action: c.ticket,
		}, {
			Name: "join", Usage: "Join a cluster; a TOKEN of - is read from standard input", ArgsUsage: "TOKEN", Description: "sudo nodectl join cbx1.AAAA... --label role=web",
			Flags: entering(
				&ucli.BoolFlag{Name: "set-aside", Usage: "join although this node's store has keys; it is kept in /var/lib/kvd.before-join-TIME"},
				&ucli.BoolFlag{Name: "skip-probe", Usage: "join without testing that this node and the replicas can connect to each other"},
			),
			Action: c.join,
		}, {
			Name: "leave", Usage: "Make a removed node standalone again, with an empty store", Description: "sudo nodectl leave",
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "force", Usage: "leave although the cluster has not removed this node"},
				&ucli.BoolFlag{Name: "yes", Usage: "accepted as by 'remove'; this command never prompts"},
			},
			Action: c.leave,
		},
	}
}

func (c clusterVerbs) ticket(ctx *ucli.Context) error {
	ttl, uses := ctx.Duration("ttl"), ctx.Int("uses")
	granted, err := labels.ParseNew(strings.Join(ctx.StringSlice("label"), ","))
	if err == nil && ctx.IsSet("name") {
		err = registry.CheckName(ctx.String("name"))
	}
	if err != nil {
		return cli.Usagef("%w", err)
	}
	err = cmp.Or(ctl.Exclusive(ctx, "new", "watcher", "list", "revoke"), ctl.Exclusive(ctx, "label", "new", "list", "revoke"),
		ctl.Exclusive(ctx, "name", "uses", "new", "list", "revoke"),
		ctl.Exclusive(ctx, "list", "ttl", "uses", "watcher", "revoke"), ctl.Exclusive(ctx, "revoke", "ttl", "uses", "watcher", "output"))
	switch {
	case err != nil:
		return err
	case ttl < time.Second || ttl > token.MaxTTL:
		return cli.Usagef("a token lasts from 1s to %v, not %v", span.Format(token.MaxTTL), span.Format(ttl))
	case ctx.Bool("new") != ctx.IsSet("peers"):
		return cli.Usagef("--new and --peers need each other")
	case ctx.Bool("new"):
		if !ctx.IsSet("ttl") {
			ttl = 24 * time.Hour
		}
		if !ctx.IsSet("uses") {
			uses = len(ctx.StringSlice("peers"))
		}
		t, err := token.Founding(ctx.StringSlice("peers"), uses, time.Now().Add(ttl))
		if err != nil {
			return err
		}
		return c.printToken(ctx, t)
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		if ctx.IsSet("revoke") {
			return a.RevokeToken(call, ctx.String("revoke"))
		}
		if ctx.Bool("list") {
			tickets, err := a.Tickets(call)
			if err != nil {
				return err
			}
			rows := [][]string{{"ID", "EXPIRES", "USED", "LABELS"}}
			for _, t := range tickets {
				rows = append(rows, []string{t.ID, t.Expires.Format(time.RFC3339), fmt.Sprintf("%d/%d", t.Used, t.Uses), t.Labels.String()})
			}
			return ctl.PrintRows(c.Out, ctx, tickets, rows)
		}
		t, err := a.NewToken(call, ttl, authority.Ticket{Uses: uses, WatchOnly: ctx.Bool("watcher"), Labels: granted, Name: ctx.String("name")})
		if err != nil {
			return err
		}
		if !ctx.Bool("watcher") {
			c.note("a node that joins with this token may get a replica, and so the CA's key; --watcher rules that out")
		}
		return c.printToken(ctx, t)
	})
}

func (c clusterVerbs) printToken(ctx *ucli.Context, t token.Token) error {
	return ctl.PrintRows(c.Out, ctx, struct {
		Token   string    `json:"token"`
		ID      string    `json:"id"`
		Peers   []string  `json:"peers"`
		Expires time.Time `json:"expires"`
		Uses    int       `json:"uses"`
	}{t.String(), t.ID(), t.Peers, t.Expires, t.Uses}, [][]string{{t.String()}})
}
