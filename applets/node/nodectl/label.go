package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// A labelOrder is what the arguments of `nodectl label` or `nodectl admit` ask for.
type labelOrder struct {
	nodes    []string
	selector rollout.Selector
	edits    []string // as they were typed
	set      registry.Labels
	unset    []string
	admits   bool

	// These are read from the cluster.
	declared map[string]registry.Declaration
	followed gitsource.State
}

// parseLabelOrder takes the operands before the first edit for nodes. No node's name has "=", or ends in "-".
func parseLabelOrder(operands []string, selector string) (o labelOrder, err error) {
	first := slices.IndexFunc(operands, func(arg string) bool { return strings.Contains(arg, "=") || strings.HasSuffix(arg, "-") })
	if first < 0 {
		return o, cli.Usagef("missing label: use KEY=VALUE to set one, or KEY- to remove it")
	}
	o.nodes, o.edits = operands[:first], operands[first:]
	o.selector, err = rollout.ParseSelector(selector)
	if err != nil {
		return o, cli.Usagef("%w", err)
	}
	if (len(o.nodes) == 0) == (len(o.selector) == 0) {
		return o, cli.Usagef("name the nodes before the labels, or choose them with --selector, but not both")
	}
	var pairs []string
	for _, arg := range o.edits {
		if key, ok := strings.CutSuffix(arg, "-"); ok && !strings.Contains(arg, "=") {
			o.unset = append(o.unset, key)
		} else {
			pairs = append(pairs, arg)
		}
	}
	o.set, err = labels.ParseNew(strings.Join(pairs, ","))
	if err != nil {
		return o, cli.Usagef("%w", err)
	}
	return o, nil
}

func (o labelOrder) relabel(n *registry.Node) error {
	if o.admits {
		n.Admitted = true
		return n.Declare(o.declared[n.Name].Labels, true)
	}
	if o.contradicts(*n) {
		n.EditedDuring = o.followed.Attempt.Head
	}
	return n.Grant(o.set, o.unset)
}

// contradicts reports whether the order changes a label that corebox.yaml has set.
func (o labelOrder) contradicts(n registry.Node) bool {
	for key, declared := range n.Declared {
		if value, isSet := o.set[key]; isSet && value != declared || slices.Contains(o.unset, key) {
			return true
		}
	}
	return false
}

func (c clusterVerbs) admit(ctx *ucli.Context) error {
	return c.changeLabels(ctx, &labelOrder{nodes: ctx.Args().Slice(), admits: true})
}

func (c clusterVerbs) label(ctx *ucli.Context) error {
	order, err := parseLabelOrder(ctx.Args().Slice(), ctx.String("selector"))
	if err != nil {
		return err
	}
	return c.changeLabels(ctx, &order)
}

func (c clusterVerbs) changeLabels(ctx *ucli.Context, order *labelOrder) error {
	names, err := c.proposeLabels(ctx, order)
	if err != nil || ctx.Bool("dry-run") {
		return err
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		described := events.With(call, events.Event{Detail: strings.Join(order.edits, " ")})
		return registry.ChangeAll(described, a.Store, names, order.relabel)
	})
}

// proposeLabels returns the chosen nodes. It fails unless the groups may lose those that the change takes from them.
// The time limit is not for the question.
func (c clusterVerbs) proposeLabels(ctx *ucli.Context, order *labelOrder) (names []string, err error) {
	err = withOperatorClient(newGroupVerbs(c.Call, nil).Command, ctx, func(client *apps.Client) error {
		call, cancel := context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
		defer cancel()
		entries, _, err := registry.List(call, client.Store)
		if err != nil {
			return err
		}
		nodes, err := ctl.ChooseNodes(entries, order.selector, order.nodes)
		if err != nil {
			return err
		}
		stored := keyspace.NewCopy(registry.Declarations.Into(&order.declared), keys.FollowState.Into(&order.followed))
		if err := stored.Load(call, client.Store); err != nil {
			return fmt.Errorf("cannot read the labels of corebox.yaml: %w", err)
		}
		for i, n := range nodes {
			declared := order.declared[n.Name]
			if order.contradicts(n) {
				const format = "%s has the labels %s from corebox.yaml, so the next commit will replace this change, as will 'nodectl apply'; to keep it, make it in %s"
				client.Warn(fmt.Sprintf(format, n.Name, declared.Labels, declared.Origin))
			}
			if order.admits {
				client.Say(fmt.Sprintf("%s at %s: corebox.yaml grants it %s", n.Name, n.Address, cmp.Or(declared.Labels.String(), "no labels")))
			}
			if err := order.relabel(&nodes[i]); err != nil {
				return err
			}
			names = append(names, n.Name)
		}
		if len(order.selector) > 0 {
			c.note("the selector matches %s", ctl.SomeNames(names))
		}
		return client.ProposeLabels(call, plan.Intent{Yes: ctx.Bool("yes"), DryRun: ctx.Bool("dry-run")}, nodes)
	})
	return names, err
}
