package nodectl

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (c clusterVerbs) contextCommands() []*ucli.Command {
	return []*ucli.Command{{
		Name: "context", Usage: "Add, list and select the clusters that this host works with",
		Description: "nodectl context add prod ssh://core@203.0.113.5\nnodectl context use prod",
		Subcommands: append([]*ucli.Command{
			{
				Name: "add", Aliases: []string{"create"}, ArgsUsage: "NAME [ADDRESS...]",
				Usage:       "Add a cluster; an ADDRESS is ssh://[USER@]HOST[:PORT], or a node's HOST[:PORT]",
				Description: "nodectl context add prod ssh://core@node1 ssh://core@node2\nnodectl context add staging 203.0.113.5 --credentials ./alice",
				Flags: append(holderFlags(),
					&ucli.StringFlag{Name: "credentials", Usage: "copy the credentials in `DIR` instead of getting new ones over SSH"},
					&ucli.BoolFlag{Name: "replace", Usage: "replace a context of that name"}),
				Action: withContextStore(1, math.MaxInt, c.addContext),
			}, {
				Name: "list", Aliases: []string{"ls"}, Usage: "List the contexts", Description: "nodectl context list -o json",
				Flags: []ucli.Flag{ctl.FormatFlag()}, Action: withContextStore(0, 0, c.listContexts),
			}, {
				Name: "use", ArgsUsage: "NAME", Usage: "Select the context of later commands; default selects none", Description: "nodectl context use prod",
				Action: withContextStore(1, 1, c.useContext),
			}, {
				Name: "show", Usage: "Print the name of the context in effect", Description: "nodectl context show", Action: c.showContext,
			}, {
				Name: "update", ArgsUsage: "NAME ADDRESS...", Usage: "Replace the addresses of a context",
				Description: "nodectl context update prod ssh://core@node1 ssh://core@node3", Action: withContextStore(2, math.MaxInt, c.updateContext),
			}, {
				Name: "remove", Aliases: []string{"rm"}, ArgsUsage: "NAME", Usage: "Delete a context and its credentials from this host",
				Description: "nodectl context remove staging", Action: withContextStore(1, 1, c.removeContext),
			},
		}, c.contextLoginCommands()...),
	}}
}

// holderFlags describe the credentials of a new context.
func holderFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "user", Usage: "your `NAME` in the cluster (default: that of your local account)"},
		&ucli.StringFlag{Name: "role", Value: string(layout.Operator), Usage: "`ROLE`: operator, reader or application"},
		&ucli.DurationFlag{Name: "ttl", Value: contexts.DefaultTTL, Usage: "each certificate lasts for `DURATION`"},
	}
}

func withContextStore(least, most int, action func(*ucli.Context, contexts.Store) error) ucli.ActionFunc {
	return ctl.Counted(least, most, func(ctx *ucli.Context) error {
		store, err := contexts.UserStore()
		if err != nil {
			return err
		}
		return action(ctx, store)
	})
}

// addContext selects a workstation's first context. On a node, commands already have a cluster.
func (c clusterVerbs) addContext(ctx *ucli.Context, store contexts.Store) error {
	if err := ctl.Exclusive(ctx, "credentials", "user", "role", "ttl"); err != nil {
		return err
	}
	for _, option := range []string{"credentials", "user", "role"} {
		if ctx.IsSet(option) && ctx.String(option) == "" {
			return cli.Usagef("--%s needs a value", option)
		}
	}
	if ctx.Duration("ttl") <= 0 {
		return cli.Usagef("--ttl must be positive")
	}
	old, _ := store.Get(ctx.Args().First()) // there is rarely one
	oldID := holderOf(old).SerialNumber
	added, err := store.Add(ctx.Context, contexts.Request{
		Name: ctx.Args().First(), Addresses: ctx.Args().Tail(), Replace: ctx.Bool("replace"), Credentials: ctx.String("credentials"),
		User: ctx.String("user"), Role: layout.Role(ctx.String("role")), TTL: ctx.Duration("ttl"),
	})
	if err != nil {
		return err
	}
	for _, other := range store.Trusting(added.CAs()) {
		if other != added.Name {
			c.note("warning: %s is the same cluster as the context %s, with the same applications and data", added.Name, other)
		}
	}
	if oldID != holderOf(added).SerialNumber {
		c.noteUnrevoked(oldID)
	}
	if err := c.trySpares(ctx, added); err != nil {
		return err
	}
	all, _ := store.List()        // damaged ones count too
	current, _ := store.Current() // the same as none
	isFirst := len(all) == 1 && !ctl.IsNode()
	if isFirst || current == added.Name {
		return c.useContext(ctx, store)
	}
	_, err = fmt.Fprintf(c.Out, "added %s; 'nodectl context use %s' selects it\n", added, added.Name)
	return err
}

func (c clusterVerbs) useContext(ctx *ucli.Context, store contexts.Store) error {
	name := ctx.Args().First()
	if err := store.Use(name); err != nil {
		return err
	}
	c.warnOfOverrides()
	_, err := fmt.Fprintf(c.Out, "the current context is now %s\n", name)
	return err
}

func (c clusterVerbs) warnOfOverrides() {
	for _, variable := range []string{contexts.NameVariable, contexts.DirVariable, "KVCTL_ENDPOINTS", "ETCDCTL_ENDPOINTS"} {
		if os.Getenv(variable) != "" {
			c.note("warning: %s overrides the current context until you unset it", variable)
		}
	}
}

func (c clusterVerbs) showContext(*ucli.Context) error {
	selected, err := contexts.Select("", "")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, cmp.Or(selected.Name, selected.Dir, contexts.Default))
	return err
}

// A contextRow is a line of `nodectl context list`.
type contextRow struct {
	contexts.Context
	Current bool      `json:"current"`
	User    string    `json:"user"`
	Role    string    `json:"role"`
	Expires time.Time `json:"expires,omitzero"`
}

// listContexts prints all contexts before it fails for a damaged one.
func (c clusterVerbs) listContexts(ctx *ucli.Context, store contexts.Store) error {
	all, failure := store.List()
	selected, err := contexts.Select("", "")
	failure = cmp.Or(failure, err)
	values := []contextRow{}
	rows := [][]string{{"NAME", "USER", "ROLE", "EXPIRES", "ADDRESSES"}}
	for _, one := range all {
		row := contextRow{Context: one, Current: one.Name == selected.Name}
		name, expires := one.Name, ""
		if row.Current {
			name += " *"
		}
		cert, err := one.Certificate()
		failure = cmp.Or(failure, err)
		if err == nil {
			row.User, row.Role, row.Expires = cert.Subject.CommonName, strings.Join(cert.Subject.Organization, "+"), cert.NotAfter
			expires = cert.NotAfter.Format(time.RFC3339)
		}
		values = append(values, row)
		rows = append(rows, []string{name, row.User, row.Role, expires, strings.Join(one.Entries(), " ")})
	}
	return cmp.Or(ctl.PrintRows(c.Out, ctx, values, rows), failure)
}

func (c clusterVerbs) updateContext(ctx *ucli.Context, store contexts.Store) error {
	changed, err := store.Get(ctx.Args().First())
	if err != nil {
		return err
	}
	former := changed.Addresses
	changed.Addresses = ctx.Args().Tail()
	changed.OpenPorts(ctx.Context, former)
	if err := changed.Try(ctx.Context); err != nil {
		return err
	}
	if err := setAddresses(c.Call, ctx, store, changed.Name, changed.Addresses); err != nil {
		return err
	}
	return c.trySpares(ctx, changed)
}

func (c clusterVerbs) trySpares(ctx *ucli.Context, stored contexts.Context) error {
	return stored.TrySpares(ctx.Context, func(text string) { c.note("warning: %s", text) })
}

func (c clusterVerbs) removeContext(ctx *ucli.Context, store contexts.Store) error {
	old, _ := store.Get(ctx.Args().First()) // Remove reports it
	oldID := holderOf(old).SerialNumber
	if err := store.Remove(ctx.Args().First()); err != nil {
		return err
	}
	c.noteUnrevoked(oldID)
	_, err := fmt.Fprintf(c.Out, "removed the context %s; the cluster is unchanged\n", ctx.Args().First())
	return err
}

// noteUnrevoked is for credentials that were deleted here. Another host may rightly have a copy.
func (c clusterVerbs) noteUnrevoked(id string) {
	if id != "" {
		c.note("this does not revoke the old certificate; if it is still valid, run this in its cluster: nodectl credentials --revoke %s", id)
	}
}
