package nodectl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/discovery"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/service"
)

func (c clusterVerbs) drainCommands() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "drain", Usage: "Take a node's services out of DNS and templates, and wait for their clients", ArgsUsage: "[NODE]",
			Description: "sudo nodectl drain web1\nsudo nodectl drain",
			Flags:       []ucli.Flag{ctl.CredentialsFlag(), ctl.TimeoutFlag(2 * time.Minute)}, Action: onNode(c.drain),
		}, {
			Name: "undrain", Usage: "Put a drained node's healthy services back", ArgsUsage: "[NODE]", Description: "sudo nodectl undrain web1",
			Flags: []ucli.Flag{ctl.CredentialsFlag(), ctl.TimeoutFlag(2 * time.Minute)}, Action: onNode(c.undrain),
		}, {
			Name: "drain-for-shutdown", Hidden: true, Usage: "Withdraw this node's services until the next boot (run by corebox-shutdown.service)",
			Description: "nodectl drain-for-shutdown",
			Action:      func(ctx *ucli.Context) error { return discovery.DrainForShutdown(ctx.Context, local.FindRoot()) },
		},
	}
}

// A nodeCall is a verb's work on one node, within --timeout.
type nodeCall struct {
	context.Context
	options *ucli.Context
	store   *clientv3.Client
	name    string
	isOwn   bool // nodectl runs on that node
}

// onNode takes the node from the operand, or else the one that nodectl runs on.
func onNode(action func(nodeCall) error) ucli.ActionFunc {
	return ctl.Counted(0, 1, func(ctx *ucli.Context) error {
		state, stateErr := local.FindRoot().State()
		withCredentials := ctx.String("credentials") != ""
		name := state.Node.Name
		switch {
		case ctx.NArg() == 1:
			name = ctx.Args().First()
		case withCredentials: // they may be of another cluster
			return cli.Usagef("missing operand: with a context or --credentials, name the node")
		case stateErr != nil:
			return stateErr
		}
		if err := registry.CheckName(name); err != nil {
			return cli.Usagef("%w", err)
		}
		return ctl.CallStore(ctx, ctx.Duration("timeout"), func(call context.Context, store *clientv3.Client) error {
			return action(nodeCall{call, ctx, store, name, name == state.Node.Name && !withCredentials})
		})
	})
}

func (n nodeCall) await(drained bool) (*registry.Status, error) {
	status, err := discovery.AwaitDrain(n, n.store, n.name, drained)
	if !errors.Is(err, context.DeadlineExceeded) {
		return status, err
	}
	return nil, fmt.Errorf("%s has not finished within %v, and the order stands; 'nodectl nodes' shows how far it is", n.name, n.options.Duration("timeout"))
}

func (c clusterVerbs) drain(n nodeCall) error {
	instances, err := discovery.List(n, n.store, "")
	if err != nil {
		return err
	}
	if err := discovery.Drain(n, n.store, n.name, ctl.Author(n.options)); err != nil {
		return err
	}
	if sole := soleServices(instances, n.name); len(sole) > 0 {
		_, _ = fmt.Fprintf(c.Err, "%s: warning: no other node has a healthy instance of %s\n", c.Name, strings.Join(sole, ", "))
	}
	status, err := n.await(true)
	if err != nil {
		return err
	}
	result := "is drained"
	if status == nil {
		result = "is down, and will return drained"
	}
	_, err = fmt.Fprintln(c.Out, n.name, result)
	return err
}

// soleServices returns the services that have instances on one node only. instances are sorted.
func soleServices(instances []service.Instance, node string) (names []string) {
	elsewhere := map[string]bool{}
	for _, i := range instances {
		if i.Node == node {
			names = append(names, i.Service)
		} else {
			elsewhere[i.Service] = true
		}
	}
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return elsewhere[name] })
}

func (c clusterVerbs) undrain(n nodeCall) error {
	if err := discovery.Undrain(n, n.store, n.name); err != nil {
		return err
	}
	if n.isOwn {
		if err := discovery.EndLocalDrains(n, local.FindRoot()); err != nil {
			return err
		}
	}
	status, err := n.await(false)
	if err != nil {
		return err
	}
	result := "is back in service"
	switch {
	case status == nil:
		result = "is down, and will return in service"
	case len(status.Drain.By) > 0:
		result = "stays drained until its " + ctl.OneLine(strings.Join(status.Drain.By, " and ")) + " is over"
	}
	_, err = fmt.Fprintln(c.Out, n.name, result)
	return err
}
