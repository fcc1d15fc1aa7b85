package nodectl

import (
	"context"
	"net/netip"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
)

func lockCommands(c *cli.Call) []*ucli.Command {
	return []*ucli.Command{{
		Name: "locks", Usage: "List the active node and the standbys of each lock", Description: "nodectl locks",
		Flags:  []ucli.Flag{ctl.FormatFlag(), ctl.CredentialsFlag()},
		Action: func(ctx *ucli.Context) error { return listLocks(c, ctx) },
	}, {
		Name: "guard-lock", Hidden: true, Usage: "Run the units of a lock while this node holds it (run by corebox-lock@.service)", ArgsUsage: "NAME",
		Description: "nodectl guard-lock worker",
		Action:      func(ctx *ucli.Context) error { return guardLock(c, ctx) },
	}}
}

func listLocks(c *cli.Call, ctx *ucli.Context) error {
	return ctl.CallStore(ctx, 10*time.Second, func(call context.Context, store *clientv3.Client) error {
		candidates, err := discovery.Candidates(call, store)
		if err != nil {
			return err
		}
		rows := [][]string{{"LOCK", "NODE", "STATE", "ADDRESS"}}
		for _, n := range candidates {
			state := strings.TrimSuffix(n.State+", "+n.Unfit, ", ")
			addresses := lists.Map(n.Addresses, netip.Addr.String)
			rows = append(rows, []string{ctl.OneLine(n.Lock), ctl.OneLine(n.Node), ctl.OneLine(state), strings.Join(addresses, ",")})
		}
		return ctl.PrintRows(c.Out, ctx, candidates, rows)
	})
}
