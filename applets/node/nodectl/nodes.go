package nodectl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (c clusterVerbs) nodeCommands() []*ucli.Command {
	return append([]*ucli.Command{
		{
			Name: "cluster", Usage: "Show whether this node is connected to its cluster; fails if it is not", Description: "nodectl cluster",
			Flags: []ucli.Flag{ctl.FormatFlag()}, Action: c.cluster,
		}, {
			Name: "nodes", Usage: "List the nodes of the cluster", Description: "nodectl nodes\nnodectl nodes --summary\nnodectl nodes -q -l role=web\nnodectl nodes -w -o json",
			Flags: nodesFlags(), Action: c.nodes,
		}, {
			Name: "label", Usage: "Set labels of nodes; KEY- removes one", ArgsUsage: "[NODE...] KEY=VALUE...",
			Description: "sudo nodectl label web1 web2 role=web canary-\nsudo nodectl label -l zone=a rack=7",
			Flags: append(appverb.ChangeFlags(),
				&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes with `LABELS` such as role=web,zone!=a, instead of named ones; may be repeated"},
				ctl.CredentialsFlag(), ctl.TimeoutFlag(20*time.Second)),
			Action: ctl.Counted(1, math.MaxInt, c.label),
		}, {
			Name: "admit", Usage: "Confirm the names of nodes, and so grant them the labels that corebox.yaml has for those names", ArgsUsage: "NODE...",
			Description: "sudo nodectl admit db1 db2",
			Flags:       append(appverb.ChangeFlags(), ctl.CredentialsFlag(), ctl.TimeoutFlag(20*time.Second)), Action: ctl.Counted(1, math.MaxInt, c.admit),
		}, {
			Name: "remove", Usage: "Remove a node from the cluster, revoke its certificates, and replace the CA if the node has its key", ArgsUsage: "NODE", Description: "sudo nodectl remove web1",
			Flags: append(appverb.ChangeFlags(), ctl.CredentialsFlag(), ctl.TimeoutFlag(time.Minute)), Action: ctl.Counted(1, 1, c.remove),
		},
		c.eventsCommand(),
	}, c.problemCommands()...)
}

func (c clusterVerbs) cluster(ctx *ucli.Context) error {
	root := local.FindRoot()
	report := root.Report()
	s, err := root.State()
	if err != nil && (!errors.Is(err, local.ErrAlone) || report.Phase != local.Joining) {
		return err
	}
	rows := [][]string{{"state", strings.TrimSuffix(string(report.Phase)+": "+report.Reason, ": ")}}
	if err == nil {
		rows = append(rows, []string{"name", s.Node.Name}, []string{"address", s.Node.Address.String()},
			[]string{"replicas", strings.Join(slices.Sorted(maps.Keys(s.Replicas)), " ")})
	}
	err = ctl.PrintRows(c.Out, ctx, struct {
		local.Report
		Node registry.Node `json:"node,omitzero"`
	}{report, s.Node}, rows)
	if err == nil && report.Phase != local.Connected {
		return cli.Exit(1)
	}
	return err
}

// listNodes falls back to one replica's copy. It returns that together with the error.
func listNodes(ctx *ucli.Context, store *clientv3.Client) (overview.Cluster, error) {
	call, cancel := context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
	defer cancel()
	cluster, stale := overview.Read(call, store)
	if stale == nil {
		if err := registry.CheckKeys(call, store); errors.As(err, new(*registry.DamageError)) {
			return overview.Cluster{}, err
		}
	}
	if !local.NoQuorum(stale) {
		return cluster, stale
	}
	call, cancel = context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
	defer cancel()
	cluster, err := overview.ReadCopy(call, store, false)
	if err != nil {
		return overview.Cluster{}, err
	}
	return cluster, stale
}

func (c clusterVerbs) nodes(ctx *ucli.Context) error {
	view, err := newNodeView(ctx)
	if err != nil {
		return err
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		for last, isFirst := "", true; ; isFirst = false {
			cluster, failure := listNodes(ctx, store)
			nodes := cluster.Nodes
			var groups []rollout.Status
			if failure == nil {
				groups, failure = records.List(ctx.Context, store)
			}
			text, err := view.render(cluster, groups)
			if text != last {
				if last != "" && ctx.String("output") != "json" {
					_, _ = c.Out.WriteString("\n") // Flush reports the error
				}
				_, _ = c.Out.WriteString(text)
			}
			if err := errors.Join(err, c.Out.Flush()); err != nil {
				return err
			}
			if !ctx.Bool("watch") || failure != nil && (!local.NoQuorum(failure) || nodes == nil && isFirst) {
				return ctl.ExplainStore(ctx, failure)
			}
			if failure != nil && text != last {
				_, _ = fmt.Fprintf(c.Err, "%s: %v\n", c.Name, ctl.ExplainStore(ctx, failure)) // there is nowhere else to say it
			}
			last = text
			wait, cancel := context.WithTimeout(ctx.Context, 5*time.Second) // promotions, alarms and a lost quorum change no key
			if nodes == nil || mirror.AwaitBelow(wait, store, cluster.Revision, layout.Nodes, layout.Live) != nil {
				<-wait.Done()
			}
			cancel()
		}
	})
}

func (c clusterVerbs) remove(ctx *ucli.Context) error {
	name := ctx.Args().First()
	i := plan.Intent{Verb: plan.RemoveNode, Node: name, DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes")}
	hadKey := false
	err := newGroupVerbs(c.Call, nil).WithClient(ctx, func(client *apps.Client) (err error) {
		hadKey, err = client.RemoveNode(ctx.Context, i, ctx.Duration("timeout"))
		return err
	})
	if err == nil && hadKey {
		c.retireExposedCA(ctx, ctl.SelectedCluster(ctx), name)
	}
	return err
}
