package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/join"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/token"
	"github.com/corebox-os/corebox/pkg/span"
)

func (c clusterVerbs) joinCommands() []*ucli.Command {
	entering := func(more ...ucli.Flag) []ucli.Flag {
		return append([]ucli.Flag{
			&ucli.StringFlag{Name: "name", Usage: "the node's `NAME` (default: the host name, with a suffix if that is taken)"},
			&ucli.StringFlag{Name: "subnet", Usage: "advertise the node's address in `CIDR`"},
			&ucli.StringSliceFlag{Name: "label", Usage: "give the node the label `KEY=VALUE`; may be repeated"},
			timeoutFlag(2 * time.Minute),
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
				&ucli.BoolFlag{Name: "new", Usage: "make a token for a cluster that does not exist yet; the first of --peers starts it"},
				&ucli.StringSliceFlag{Name: "peers", Usage: "`ADDRESSES` of the first nodes, for --new"},
				&ucli.BoolFlag{Name: "list", Usage: "list the tokens"},
				&ucli.StringFlag{Name: "revoke", Usage: "revoke the token with this `ID`"},
				formatFlag(), credentialsFlag(), timeoutFlag(20 * time.Second),
			},
			Action: c.ticket,
		}, {
			Name: "join", Usage: "Join a cluster; a TOKEN of - is read from standard input", ArgsUsage: "TOKEN", Description: "sudo nodectl join cbx1.AAAA... --label role=web",
			Flags:  entering(&ucli.BoolFlag{Name: "set-aside", Usage: "join although this node's store has keys; it is kept in /var/lib/kvd.before-join-TIME"}),
			Action: c.join,
		}, {
			Name: "leave", Usage: "Make a removed node standalone again, with an empty store", Description: "sudo nodectl leave",
			Flags: []ucli.Flag{&ucli.BoolFlag{Name: "force", Usage: "leave although the cluster has not removed this node"}},
			Action: func(ctx *ucli.Context) error {
				if err := wantOperands(ctx, 0, 0); err != nil {
					return err
				}
				return c.host().Leave(ctx.Context, ctx.Bool("force"))
			},
		},
	}
}

// messageOnly prints log entries as a command's messages.
type messageOnly struct{}

func (messageOnly) Format(e *logrus.Entry) ([]byte, error) { return []byte(e.Message + "\n"), nil }

func (c clusterVerbs) host() join.Host {
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	log := logrus.New()
	log.Out, log.Formatter = c.Err, messageOnly{}
	return join.Host{Root: local.FindRoot(), Log: logrus.NewEntry(log)}
}

// enter runs init or join, and waits until the node is connected.
func (c clusterVerbs) enter(ctx *ucli.Context, step func(context.Context, join.Host, join.Options) error) (err error) {
	o := join.Options{Name: ctx.String("name"), SetAside: ctx.Bool("set-aside")}
	o.Labels, err = registry.ParseLabels(strings.Join(ctx.StringSlice("label"), ","))
	if err == nil && ctx.IsSet("name") {
		err = registry.CheckName(o.Name)
	}
	if err == nil && ctx.IsSet("subnet") {
		o.Subnet, err = join.ParseSubnet(ctx.String("subnet"))
	}
	if err != nil {
		return cli.Usagef("%w", err)
	}
	host := c.host()
	call, cancel := context.WithTimeout(ctx.Context, timeoutOf(ctx))
	defer cancel()
	if err := step(call, host, o); err != nil {
		return err
	}
	call, cancel = context.WithTimeout(call, ctx.Duration("timeout"))
	defer cancel()
	if err := host.StartAgent(call); err != nil {
		return err
	}
	s, err := host.Root.State()
	if err != nil {
		return err
	}
	if ctx.Command.Name == "join" && s.Node.Replica {
		c.note("%s has a replica of the store, and so the CA's key: root on it is root on every node", s.Node.Name)
	}
	_, err = fmt.Fprintf(c.Out, "%s is in the cluster, at %s\n", s.Node.Name, s.Node.Address)
	return err
}

func (c clusterVerbs) init(ctx *ucli.Context) error {
	settings := registry.Settings{MaxReplicas: ctx.Int("replicas"), CertLifetime: ctx.Duration("cert-lifetime")}
	if err := errors.Join(wantOperands(ctx, 0, 0), settings.Check()); err != nil {
		return cli.Usagef("%w", err)
	}
	if ctx.IsSet("from-backup") {
		return c.restore(ctx)
	}
	for _, flag := range restoreFlags() {
		if name := flag.Names()[0]; ctx.IsSet(name) {
			return cli.Usagef("--%s needs --from-backup", name)
		}
	}
	if !ctx.IsSet("replicas") {
		settings.MaxReplicas = 0
	}
	if !ctx.IsSet("cert-lifetime") {
		settings.CertLifetime = 0
	}
	return c.enter(ctx, func(ctx context.Context, h join.Host, o join.Options) error { return h.Init(ctx, o, settings) })
}

func (c clusterVerbs) join(ctx *ucli.Context) error {
	if err := wantOperands(ctx, 1, max(1, ctx.NArg())); err != nil {
		return err
	}
	text := strings.Join(ctx.Args().Slice(), "\n") // a pasted token may be wrapped
	if text == "-" {
		data, err := io.ReadAll(io.LimitReader(c.In, 64<<10))
		text = string(data)
		if err != nil {
			return err
		}
	}
	t, err := token.Parse(text)
	if err != nil {
		return err
	}
	return c.enter(ctx, func(ctx context.Context, h join.Host, o join.Options) error {
		var last error
		for {
			err := h.Join(ctx, t, o)
			unreachable := errors.As(err, new(join.UnreachableError))
			cutShort := ctx.Err() != nil && last != nil // the last attempt's error says more
			if !unreachable && !cutShort {
				return err
			}
			if ctx.Err() != nil {
				return fmt.Errorf("cannot join: %w", cmp.Or(last, err))
			}
			if last == nil {
				h.Log.Warnf("%v; retrying", err)
			}
			last = err
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
		}
	})
}

func (c clusterVerbs) ticket(ctx *ucli.Context) error {
	ttl, uses := ctx.Duration("ttl"), ctx.Int("uses")
	labels, err := registry.ParseLabels(strings.Join(ctx.StringSlice("label"), ","))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	err = cmp.Or(wantOperands(ctx, 0, 0), exclusive(ctx, "new", "watcher", "list", "revoke"), exclusive(ctx, "label", "new", "list", "revoke"),
		exclusive(ctx, "list", "ttl", "uses", "watcher", "revoke"), exclusive(ctx, "revoke", "ttl", "uses", "watcher", "output"))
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
			return printRows(c.Out, ctx, tickets, rows)
		}
		t, err := a.NewLabeledToken(call, ttl, uses, ctx.Bool("watcher"), labels)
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
	return printRows(c.Out, ctx, struct {
		Token   string    `json:"token"`
		ID      string    `json:"id"`
		Peers   []string  `json:"peers"`
		Expires time.Time `json:"expires"`
		Uses    int       `json:"uses"`
	}{t.String(), t.ID(), t.Peers, t.Expires, t.Uses}, [][]string{{t.String()}})
}
