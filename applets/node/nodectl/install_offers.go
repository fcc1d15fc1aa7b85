package nodectl

import (
	"flag"
	"os"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/alerts"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
)

// offerUpkeep ends the installation of a new cluster's first node. It asks a script nothing, and never fails the command.
func (v installVerb) offerUpkeep(name string, settings map[string]string) {
	hasTimer := renewTimer(v.Call, v.ctx, name) // of an earlier cluster with that name
	input, isFile := v.In.(*os.File)
	if !isFile || !term.IsTerminal(int(input.Fd())) {
		return
	}
	created, err := contexts.Select(name, "")
	if err == nil {
		err = onStoreOf(v.Call, v.ctx, created, func(store *clientv3.Client) error {
			alerts.Offer(v.ctx.Context, store, alerts.Terminal{In: v.answers, Err: v.Err, AsksNothing: v.ctx.Bool("yes")})
			return nil
		})
	}
	if err != nil {
		clusterVerbs{v.Call}.note("warning: cannot offer alerts: %s", ctl.OneLine(err.Error()))
	}
	needsWorkstation := settings["REPOSITORY"] == "" && settings["publisher"] == ""
	if needsWorkstation && !hasTimer && !v.ctx.Bool("yes") {
		v.offerTimer(name)
	}
}

// onStoreOf connects to the store of a context as an operator, whichever cluster the command has selected.
func onStoreOf(c *cli.Call, parent *ucli.Context, selected contexts.Context, use func(*clientv3.Client) error) error {
	options := flag.NewFlagSet("", flag.ContinueOnError)
	options.String("credentials", selected.Dir, "")
	ctx := ucli.NewContext(parent.App, options, nil)
	ctx.Context = parent.Context
	return ctl.OnContext(c, ctx, selected, false, func(ctx *ucli.Context) error {
		if _, err := ctl.OperatorAccess(ctx); err != nil {
			return err
		}
		return ctl.WithStore(ctx, func(store *clientv3.Client) error { return ctl.ExplainStore(ctx, use(store)) })
	})
}
