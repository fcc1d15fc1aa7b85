package nodectl

import (
	"context"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
)

// clusterVerbs are the commands for joining, trust and membership.
type clusterVerbs struct{ *cli.Call }

func clusterCommands(call *cli.Call) []*ucli.Command {
	c := clusterVerbs{call}
	return slices.Concat(c.contextCommands(), c.joinCommands(), c.nodeCommands(), c.drainCommands(), c.membershipCommands(), c.unlockCommands(), c.volumeKeyCommands(), c.trustCommands())
}

// note tells the operator something beside the result.
func (c clusterVerbs) note(format string, args ...any) {
	_, _ = fmt.Fprintf(c.Err, format+"\n", args...) // there is nowhere else to say it
}

// asOperator calls use within --timeout, and explains its failure.
func asOperator(ctx *ucli.Context, use func(context.Context, authority.Authority) error) error {
	return ctl.CallStore(ctx, ctx.Duration("timeout"), func(call context.Context, store *clientv3.Client) error {
		return use(call, authority.New(store))
	})
}
