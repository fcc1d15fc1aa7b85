package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/nodectl/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// inspectVerbs are the commands that ask many nodes at once.
type inspectVerbs struct{ *cli.Call }

// nodeFlags are those that targets reads.
func nodeFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(allTerms), Usage: "only the nodes with `LABELS` such as role=web,zone!=a; may be repeated (default: all)"},
		&ucli.StringSliceFlag{Name: "node", Usage: "only the node `NAME`; may be repeated"},
	}
}

func inspectCommands(call *cli.Call) []*ucli.Command {
	c := inspectVerbs{call}
	flags := func(own ...ucli.Flag) []ucli.Flag {
		return slices.Concat(nodeFlags(), own, []ucli.Flag{formatFlag(), credentialsFlag(), timeoutFlag(30 * time.Second)})
	}
	return []*ucli.Command{
		{
			Name: "ps", Usage: "List the containers of the cluster's nodes", Description: "sudo nodectl ps --selector role=web",
			Flags:  flags(&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "include containers that are not running"}),
			Action: c.ps,
		}, {
			Name: "logs", ArgsUsage: "[CONTAINER]", Usage: "Print the journals of the cluster's nodes, or a container's logs, merged by time",
			Description: "sudo nodectl logs --selector role=web --unit web.service --since 10m\nsudo nodectl logs --container db --follow",
			Flags:       flags(logsFlags()...), Action: c.logs,
		}, {
			Name: "restart", Usage: "Restart a unit, a container or a Compose service on one node after the other", ArgsUsage: "NAME",
			Description: "sudo nodectl restart shop/web\nsudo nodectl restart haproxy.service --selector role=edge",
			Flags:       append(nodeFlags(), credentialsFlag(), timeoutFlag(5*time.Minute)), Action: c.restart,
		}, {
			Name: "reboot", Usage: "Drain and reboot a node, and wait until it is back", ArgsUsage: "NODE", Description: "sudo nodectl reboot web1",
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "force", Usage: "reboot even if the store loses its quorum meanwhile"},
				&ucli.BoolFlag{Name: "no-wait", Usage: "return when the reboot has begun"},
				credentialsFlag(), timeoutFlag(10 * time.Minute),
			},
			Action: c.reboot,
		},
	}
}

// targets returns the request for a path, and the nodes that the options choose. It needs no quorum.
func targets(ctx *ucli.Context, path string) (fanout.Request, []registry.Node, error) {
	request := fanout.Request{Path: path, Timeout: ctx.Duration("timeout")}
	selector, err := rollout.ParseSelector(ctx.String("selector"))
	if err != nil {
		return request, nil, cli.Usagef("%w", err)
	}
	request.Access, err = operatorAccess(ctx)
	if err != nil {
		return request, nil, err
	}
	var entries []registry.Entry
	err = withStore(ctx, func(store *clientv3.Client) (err error) {
		call, cancel := context.WithTimeout(ctx.Context, min(request.Timeout, time.Minute))
		defer cancel()
		entries, _, err = registry.List(call, store, clientv3.WithSerializable())
		return explainStore(ctx, err)
	})
	if err != nil {
		return request, nil, err
	}
	nodes, err := chooseNodes(entries, selector, ctx.StringSlice("node"))
	return request, nodes, err
}

// operatorAccess spares other roles a refusal from every node. It is the nodes that decide.
func operatorAccess(ctx *ucli.Context) (local.Access, error) {
	denied := errors.New("permission denied: this needs the role operator; use sudo on a node with a replica, or --credentials")
	access, err := findAccess(ctx)
	if err != nil {
		return access, err
	}
	if access.Cert == "" {
		return access, denied
	}
	pair, err := access.Certificate()
	if err != nil {
		return access, err
	}
	if !pki.HasRole(pair.Leaf, layout.Operator) {
		return access, denied
	}
	return access, nil
}

// chooseNodes includes nodes that are down: they may only be cut off from the store.
func chooseNodes(entries []registry.Entry, selector rollout.Selector, names []string) ([]registry.Node, error) {
	for _, name := range names {
		if !slices.ContainsFunc(entries, func(e registry.Entry) bool { return e.Name == name }) {
			return nil, registry.UnknownError(name)
		}
	}
	var nodes []registry.Node
	for _, e := range entries {
		named := len(names) == 0 || slices.Contains(names, e.Name)
		if named && selector.Matches(e.Labels) {
			nodes = append(nodes, e.Node)
		}
	}
	if len(nodes) == 0 {
		return nil, fmt.Errorf("no node matches the selector %q; 'nodectl nodes' shows their labels", selector)
	}
	return nodes, nil
}

// A tally counts how the responses of nodes ended, and prints the failures.
type tally struct {
	call                    *cli.Call
	nodes, failed, notFound int
}

func (t *tally) end(node string, err error) {
	t.nodes++
	switch {
	case errors.Is(err, fanout.ErrNotFound):
		t.notFound++
	case err != nil:
		t.failed++
		_, _ = fmt.Fprintf(t.call.Err, "%s: %s\n", t.call.Name, oneLine(node+": "+err.Error())) // there is nowhere else to say it
	}
}

func (t *tally) err() error {
	if t.failed > 0 {
		return fmt.Errorf("the output is incomplete: %d of %d nodes failed", t.failed, t.nodes)
	}
	return nil
}

// A containerRow is a line of `nodectl ps`.
type containerRow struct {
	Node    string    `json:"node"`
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Image   string    `json:"image"`
	State   string    `json:"state"`
	Status  string    `json:"status"`
	Created time.Time `json:"created"`
	Ports   []string  `json:"ports"`
}

func (c inspectVerbs) ps(ctx *ucli.Context) error {
	if err := wantOperands(ctx, 0, 0); err != nil {
		return err
	}
	request, nodes, err := targets(ctx, fmt.Sprint("/v1/containers?all=", ctx.Bool("all")))
	if err != nil {
		return err
	}
	containers := []containerRow{}
	ends := tally{call: c.Call}
	fanout.Run(ctx.Context, request, nodes, fanout.Handler[containerRow]{End: ends.end, Object: func(node string, row containerRow) {
		row.Node = node
		containers = append(containers, row)
	}})
	slices.SortFunc(containers, func(a, b containerRow) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Name, b.Name)) })
	rows := [][]string{{"NODE", "NAME", "IMAGE", "STATUS", "PORTS"}}
	for _, one := range containers {
		rows = append(rows, []string{one.Node, one.Name, one.Image, one.Status, strings.Join(one.Ports, ", ")})
	}
	if err := printRows(c.Out, ctx, containers, rows); err != nil {
		return err
	}
	return ends.err()
}
