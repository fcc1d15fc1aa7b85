package nodectl

import (
	"context"
	"fmt"
	"strconv"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

func (c clusterVerbs) membershipCommands() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "promote", Usage: "Give a watcher a replica of the store, and with it the CA's key", ArgsUsage: "NODE", Description: "sudo nodectl promote web1",
			Flags: []ucli.Flag{ctl.CredentialsFlag(), ctl.TimeoutFlag(2 * time.Minute)}, Action: ctl.Counted(1, 1, c.promote),
		}, {
			Name: "demote", Usage: "Take a node's replica away, keep it a watcher, and replace the CA", ArgsUsage: "NODE", Description: "sudo nodectl demote web1",
			Flags: []ucli.Flag{ctl.CredentialsFlag(), ctl.TimeoutFlag(time.Minute)}, Action: ctl.Counted(1, 1, c.demote),
		}, {
			Name: "settings", Usage: "Show or change the cluster's settings", Description: "nodectl settings\nsudo nodectl settings --replicas 5 --reap-after 30d",
			Flags: []ucli.Flag{
				&ucli.IntFlag{Name: "replicas", DefaultText: "unchanged", Usage: "`NUMBER` of nodes that hold a replica of the store, and so the CA's key"},
				&ucli.DurationFlag{Name: "reap-after", DefaultText: "unchanged", Usage: "remove watchers that have been down for `DURATION`; 0 never does"},
				&ucli.DurationFlag{Name: "heartbeat", DefaultText: "unchanged", Usage: "nodes renew their lease every `DURATION`, and count as down after three"},
				&ucli.StringFlag{Name: "tunnel", DefaultText: "unchanged", Usage: "whether nodes encrypt their traffic to each other with WireGuard: `on` or off"},
				ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(20 * time.Second),
			},
			Action: c.settings,
		}, {
			Name: "recover", Usage: "Make this replica the only one, after the quorum was lost for good or all addresses have changed", Description: "sudo nodectl recover",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "subnet", Usage: "advertise the node's address in `CIDR`"},
				&ucli.BoolFlag{Name: "yes", Usage: "do not prompt for confirmation"},
				ctl.TimeoutFlag(5 * time.Minute),
			},
			Action: c.recover,
		},
	}
}

func (c clusterVerbs) promote(ctx *ucli.Context) error {
	name := ctx.Args().First()
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		if err := a.Promote(call, name); err != nil {
			return err
		}
		_, err := fmt.Fprintf(c.Out, "%s has a replica of the store, and so the CA's key: root on it is root on every node\n", name)
		return err
	})
}

func (c clusterVerbs) demote(ctx *ucli.Context) error {
	name := ctx.Args().First()
	hadReplica := false
	err := asOperator(ctx, func(call context.Context, a authority.Authority) (err error) {
		if err := a.Avoid(call, name); err != nil {
			return err
		}
		hadReplica, err = a.Demote(call, name)
		return err
	})
	if err != nil {
		return err
	}
	if hadReplica {
		c.retireExposedCA(ctx, ctl.SelectedCluster(ctx), name)
	}
	_, err = fmt.Fprintf(c.Out, "%s is a watcher, and stays one until it is promoted\n", name)
	return err
}

func (c clusterVerbs) settings(ctx *ucli.Context) error {
	if ctx.IsSet("heartbeat") {
		if err := registry.CheckHeartbeat(ctx.Duration("heartbeat")); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	if value := ctx.String("tunnel"); ctx.IsSet("tunnel") && value != "on" && value != "off" {
		return cli.Usagef("--tunnel is on or off, not %q", value)
	}
	edit := func(s *registry.Settings) {
		if ctx.IsSet("tunnel") {
			s.TunnelOff = ctx.String("tunnel") == "off"
		}
		if ctx.IsSet("heartbeat") {
			s.Heartbeat = ctx.Duration("heartbeat")
		}
		if ctx.IsSet("replicas") {
			s.MaxReplicas = ctx.Int("replicas")
		}
		if ctx.IsSet("reap-after") {
			s.ReapAfter = ctx.Duration("reap-after")
		}
	}
	changes := ctx.IsSet("replicas") || ctx.IsSet("reap-after") || ctx.IsSet("heartbeat") || ctx.IsSet("tunnel")
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		before, err := registry.ReadKeys(call, a.Store)
		if err != nil {
			return err
		}
		s := before.Settings
		if changes {
			s, err = a.Configure(call, edit)
			if err != nil {
				return err
			}
		}
		if s.MaxReplicas > before.Settings.MaxReplicas {
			c.note("up to %d watcher(s) will get a replica, and so the CA's key; those that were demoted or joined with a --watcher token will not", s.MaxReplicas-s.Seats())
		}
		if s.TunnelOff && !before.Settings.TunnelOff {
			c.note("what containers send between nodes is no longer encrypted")
		}
		if !s.TunnelOff && before.Settings.TunnelOff {
			c.note("what containers send between nodes is dropped until their tunnel works; 'nodectl nodes' shows when it does")
		}
		return c.printSettings(ctx, s)
	})
}

func (c clusterVerbs) printSettings(ctx *ucli.Context, s registry.Settings) error {
	s.Heartbeat = s.HeartbeatOrDefault()
	reapAfter := "never"
	if s.ReapAfter > 0 {
		reapAfter = span.Format(s.ReapAfter)
	}
	tunnel := "on"
	if s.TunnelOff {
		tunnel = "off"
	}
	return ctl.PrintRows(c.Out, ctx, s, [][]string{
		{"replicas", strconv.Itoa(s.MaxReplicas)},
		{"cert-lifetime", span.Format(s.CertLifetime)},
		{"reap-after", reapAfter},
		{"heartbeat", span.Format(s.Heartbeat)},
		{"tunnel", tunnel},
	})
}
