package ctl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Targets returns the way to the nodes, and those that the options choose. It needs no quorum.
// It refuses every role but the operator and the others that are named.
func Targets(ctx *ucli.Context, others ...layout.Role) (nodeapi.HTTP, []registry.Node, error) {
	transport, entries, err := TargetEntries(ctx, others...)
	return transport, nodesOf(entries), err
}

// TargetEntries is Targets with the nodes' statuses.
func TargetEntries(ctx *ucli.Context, others ...layout.Role) (nodeapi.HTTP, []registry.Entry, error) {
	var transport nodeapi.HTTP
	selector, err := rollout.ParseSelector(ctx.String("selector"))
	if err != nil {
		return transport, nil, cli.Usagef("%w", err)
	}
	transport.Access, err = accessAs(ctx, others...)
	if err != nil {
		return transport, nil, err
	}
	var entries []registry.Entry
	err = CallStore(ctx, min(ctx.Duration("timeout"), time.Minute), func(call context.Context, store *clientv3.Client) (err error) {
		entries, _, err = registry.List(call, store, keyspace.Stale())
		return err
	})
	if err != nil {
		return transport, nil, err
	}
	entries, err = chooseEntries(entries, selector, ctx.StringSlice("node"))
	return transport, entries, err
}

// ChooseNodes includes nodes that are down: they may only be cut off from the store.
func ChooseNodes(entries []registry.Entry, selector rollout.Selector, names []string) ([]registry.Node, error) {
	chosen, err := chooseEntries(entries, selector, names)
	return nodesOf(chosen), err
}

func nodesOf(entries []registry.Entry) []registry.Node {
	return lists.Map(entries, func(e registry.Entry) registry.Node { return e.Node })
}

func chooseEntries(entries []registry.Entry, selector rollout.Selector, names []string) ([]registry.Entry, error) {
	for _, name := range names {
		if !slices.ContainsFunc(entries, func(e registry.Entry) bool { return e.Name == name }) {
			return nil, registry.UnknownError(name)
		}
	}
	nodes := lists.Filter(entries, func(e registry.Entry) bool {
		named := len(names) == 0 || slices.Contains(names, e.Name)
		return named && selector.Matches(e.Facts())
	})
	if len(nodes) == 0 {
		return nil, fmt.Errorf("no node matches the selector %q; 'nodectl nodes' shows their labels", selector)
	}
	return nodes, nil
}

// A Tally counts how the responses of nodes ended, and prints the failures.
type Tally struct {
	Call             *cli.Call
	Failed, NotFound int
	nodes            int
}

// End counts the response of one node.
func (t *Tally) End(node string, err error) {
	t.nodes++
	switch {
	case errors.Is(err, errcode.NotFound):
		t.NotFound++
	case err != nil:
		t.Failed++
		_, _ = fmt.Fprintf(t.Call.Err, "%s: %s\n", t.Call.Name, OneLine(node+": "+err.Error())) // there is nowhere else to say it
	}
}

// Err fails if a response has.
func (t *Tally) Err() error {
	if t.Failed > 0 {
		return fmt.Errorf("the output is incomplete: %d of %d nodes failed", t.Failed, t.nodes)
	}
	return nil
}
