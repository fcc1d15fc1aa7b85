package nodectl

import (
	"cmp"
	"context"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (c clusterVerbs) trustCommands() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "credentials", Usage: "Write a client certificate for nodectl, etcdctl, curl and docker", ArgsUsage: "NAME",
			Description: "ssh core@node1 sudo nodectl credentials alice --dir - | tar x\nsudo nodectl credentials shop --role application --dir /etc/shop/kv\nsudo nodectl credentials ci --group shop --ttl 90d",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "role", Value: string(layout.Operator), Usage: "`ROLE`: operator, reader or application"},
				&ucli.StringSliceFlag{Name: "group", Usage: "instead of a role: the holder can deploy to the group `NAME`, and only read otherwise; may be repeated"},
				&ucli.BoolFlag{Name: "exec", Usage: "with --group: the holder can also use exec, run, cp and forward in those groups"},
				&ucli.DurationFlag{Name: "ttl", Value: 30 * 24 * time.Hour, Usage: "the certificate expires after `DURATION`, such as 90d"},
				&ucli.StringFlag{Name: "dir", DefaultText: "NAME", Usage: "write the files to `DIR`; - writes a tar archive of NAME/ to standard output"},
				&ucli.BoolFlag{Name: "revoke", Usage: "revoke the credentials with this name or ID instead"},
				&ucli.StringFlag{Name: "route", Usage: "instead, record the `ROUTE` of the credentials with this name or ID: ssh, or direct, for which a lone node opens its ports"},
				&ucli.BoolFlag{Name: "list", Usage: "list the credentials instead"},
				ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(20 * time.Second),
			},
			Action: c.credentials,
		}, {
			Name: "ca", Usage: "Replace the cluster's CA", Description: "sudo nodectl ca rotate\nsudo nodectl ca retire",
			Subcommands: []*ucli.Command{
				{
					Name: "rotate", Usage: "Make a new CA, and wait until the nodes use it; join tokens end", Description: "sudo nodectl ca rotate",
					Flags: []ucli.Flag{
						&ucli.BoolFlag{Name: "retire", Usage: "after a leak: also replace the nodes' keys, lock out nodes that are down, and stop trusting the previous CAs at once"},
						ctl.CredentialsFlag(), ctl.TimeoutFlag(2 * time.Minute),
					},
					Action: c.rotate,
				}, {
					Name: "retire", Usage: "Stop trusting previous CAs, and with them all credentials issued before the rotation", Description: "sudo nodectl ca retire",
					Flags: []ucli.Flag{ctl.CredentialsFlag(), ctl.TimeoutFlag(2 * time.Minute)}, Action: c.retire,
				},
			},
		},
	}
}

func (c clusterVerbs) credentials(ctx *ucli.Context) error {
	operands := 1
	if ctx.Bool("list") {
		operands = 0
	} else if ctx.IsSet("output") {
		return cli.Usagef("--output needs --list")
	}
	if ctx.IsSet("exec") && !ctx.IsSet("group") {
		return cli.Usagef("--exec needs --group")
	}
	if err := cmp.Or(ctl.WantOperands(ctx, operands, operands), ctl.Exclusive(ctx, "list", "role", "group", "ttl", "dir", "revoke"),
		ctl.Exclusive(ctx, "revoke", "role", "group", "ttl", "dir"), ctl.Exclusive(ctx, "group", "role"),
		ctl.Exclusive(ctx, "route", "role", "group", "ttl", "dir", "revoke", "list")); err != nil {
		return err
	}
	name := ctx.Args().First()
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		if ctx.Bool("revoke") {
			return c.revokeCredentials(call, ctl.SelectedCluster(ctx), a, name)
		}
		if ctx.IsSet("route") {
			n, err := a.SetRoute(call, name, authority.Route(ctx.String("route")))
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.Out, "recorded the route %s for %d certificate(s)\n", ctx.String("route"), n)
			return err
		}
		if ctx.Bool("list") {
			all, err := a.Review(call)
			if err != nil {
				return err
			}
			rows := [][]string{{"NAME", "ROLE", "STATUS", "EXPIRES", "ID", "ROUTE", "HOST"}}
			own := holderOf(ctl.SelectedCluster(ctx))
			for _, one := range all {
				role := strings.TrimSuffix(string(one.Role)+":"+one.Groups, ":")
				host := cmp.Or(ctl.OneLine(one.Host), "-")
				if one.ID == own.SerialNumber {
					host += " (in use)"
				}
				rows = append(rows, []string{one.Name, role, one.Status, one.Expires.Format(time.RFC3339), one.ID, cmp.Or(string(one.Route), "-"), host})
			}
			return ctl.PrintRows(c.Out, ctx, all, rows, "ID", "ROUTE")
		}
		bundle, err := c.issue(call, ctx, a, name)
		if err != nil {
			return err
		}
		dir := cmp.Or(ctx.String("dir"), name)
		if dir == "-" {
			return bundle.WriteTar(c.Out, name)
		}
		if err := bundle.WriteDir(dir); err != nil {
			return err
		}
		_, err = fmt.Fprintf(c.Out, "wrote %s; in that directory, '. ./env' sets up nodectl, etcdctl and docker\n", dir)
		return err
	})
}

// holderOf returns the subject of a context's certificate, whose SerialNumber is the ID. It is zero if there is none.
func holderOf(c contexts.Context) pkix.Name {
	if c.Dir == "" {
		return pkix.Name{}
	}
	cert, err := c.Certificate()
	if err != nil {
		return pkix.Name{}
	}
	return cert.Subject
}

// revokeCredentials takes a context's own only by their ID, because a person's workstations share a name.
func (c clusterVerbs) revokeCredentials(ctx context.Context, used contexts.Context, a authority.Authority, which string) error {
	own := holderOf(used)
	if used.Name != "" && which == own.CommonName {
		return fmt.Errorf("nothing was revoked, because the context %s has credentials named %s too, and you would lock yourself out; "+
			"give an ID from 'nodectl credentials --list' instead", used.Name, which)
	}
	n, err := a.Revoke(ctx, which)
	if err != nil {
		return err
	}
	if which == own.CommonName || which == own.SerialNumber {
		c.note("warning: you have revoked the credentials that this command has used")
	}
	_, err = fmt.Fprintf(c.Out, "revoked %d certificate(s)\n", n)
	return err
}

// issue warns where the limit of a deployer is worth less than it seems.
func (c clusterVerbs) issue(call context.Context, ctx *ucli.Context, a authority.Authority, name string) (local.Bundle, error) {
	if !ctx.IsSet("group") {
		return a.Issue(call, name, layout.Role(ctx.String("role")), ctx.Duration("ttl"))
	}
	groups := slices.Compact(slices.Sorted(slices.Values(ctx.StringSlice("group"))))
	statuses, err := records.ListCurrent(call, a.Store)
	if err != nil {
		return local.Bundle{}, err
	}
	nodes, _, err := registry.List(call, a.Store)
	if err != nil {
		return local.Bundle{}, err
	}
	issue := a.IssueDeployer
	if ctx.Bool("exec") {
		issue = a.IssueDeployerWithExec
	}
	bundle, err := issue(call, name, groups, ctx.Duration("ttl"))
	if err != nil {
		return bundle, err
	}
	for _, one := range groups {
		i := slices.IndexFunc(statuses, func(s rollout.Status) bool { return s.Name == one && s.Target.Number != 0 })
		if i < 0 {
			c.note("group %s does not exist yet: an operator has to set it first, because %s cannot choose its nodes; if it selects a replica, %[2]s can become an operator", one, name)
			continue
		}
		if replica := selectedReplica(statuses[i].Limits(), nodes); replica != "" {
			c.note("group %s selects the replica %s, so %s can get the CA's key and become an operator", one, replica, name)
		}
	}
	return bundle, nil
}

// selectedReplica returns the name of a replica that a group's selector matches, or "". The constraints of its
// services do not count, because a deployer can change them.
func selectedReplica(r rollout.Revision, nodes []registry.Entry) string {
	return lists.First(nodes, func(n registry.Entry) bool { return n.Replica && r.Selects(n.Node) }).Name
}

func (c clusterVerbs) rotate(ctx *ucli.Context) error {
	leaked := ctx.Bool("retire")
	return asOperator(ctx, func(call context.Context, a authority.Authority) (err error) {
		var lockedOut []string
		if leaked {
			lockedOut, err = a.Rekey(call)
			if err != nil {
				return err
			}
		}
		serial, err := a.Rotate(call, leaked)
		if err != nil {
			return err
		}
		if len(lockedOut) > 0 {
			c.note("these nodes are down, and locked out until you run 'sudo nodectl join TOKEN' on them: %s", strings.Join(lockedOut, " "))
		}
		err = c.awaitTrust(call, ctx, a, serial, lockedOut)
		if name := ctl.SelectedCluster(ctx).Name; name != "" { // the timer's credentials would end with the old CA
			renewTimer(c.Call, ctx, name)
		}
		return err
	})
}

func (c clusterVerbs) retire(ctx *ucli.Context) error {
	if name := ctl.SelectedCluster(ctx).Name; name != "" { // another host may have rotated the CA
		renewTimer(c.Call, ctx, name)
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		serial, err := a.Retire(call)
		if err != nil {
			return err
		}
		return c.awaitTrust(call, ctx, a, serial, nil)
	})
}

func (c clusterVerbs) awaitTrust(call context.Context, ctx *ucli.Context, a authority.Authority, serial int64, lockedOut []string) error {
	if ctx.Command.Name == "retire" || ctx.Bool("retire") {
		c.note("credentials of previous CAs stop working within seconds; 'nodectl credentials --list' shows them")
		if ctx.String("credentials") != "" { // which may have just ended
			return nil
		}
	}
	down, err := a.AwaitTrust(call, serial)
	down = slices.DeleteFunc(down, func(name string) bool { return slices.Contains(lockedOut, name) })
	if len(down) > 0 {
		c.note("these nodes are down, and will follow when they return: %s", strings.Join(down, " "))
	}
	return err
}
