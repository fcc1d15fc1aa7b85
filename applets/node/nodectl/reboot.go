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

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/pools"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/permit"
)

// A reboot is one run of `nodectl reboot`.
type reboot struct {
	verbs    inspectVerbs
	reader   *appstatus.Reader
	timeout  time.Duration // for each node
	isForced bool
	waits    bool
}

func (c inspectVerbs) reboot(ctx *ucli.Context) error {
	if ctx.NArg() == 0 && !ctx.IsSet("selector") {
		return cli.Usagef("missing operand: name the nodes, or give --selector; --selector '' is all")
	}
	if ctx.NArg() > 0 && ctx.IsSet("selector") {
		return cli.Usagef("name the nodes or give --selector, but not both")
	}
	selector, err := rollout.ParseSelector(ctx.String("selector"))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	access, err := ctl.OperatorAccess(ctx)
	if err != nil {
		return err
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		r := reboot{verbs: c, timeout: ctx.Duration("timeout"), isForced: ctx.Bool("force"), waits: !ctx.Bool("no-wait")}
		r.reader = &appstatus.Reader{Store: store, Access: access, Nodes: nodeapi.HTTP{Access: access}, Depth: appstatus.Brief}
		cluster, err := r.readCluster(ctx.Context)
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		own, _ := local.FindRoot().State() // a workstation has none
		names, down, err := r.plan(cluster, selector, ctx.Args().Slice(), own.Node.Name)
		if err != nil {
			return err
		}
		if err := r.checkPermits(ctx.Context, names); err != nil {
			return err
		}
		if len(down) > 0 {
			c.say("left out, because they are down: " + rollout.Some(down))
		}
		if ctx.Bool("dry-run") {
			c.say("would reboot, one after the other: " + strings.Join(names, " "))
			return nil
		}
		return r.all(ctx.Context, names, down)
	})
}

func (r reboot) readCluster(ctx context.Context) (overview.Cluster, error) {
	limited, cancel := context.WithTimeout(ctx, min(r.timeout, 10*time.Second))
	defer cancel()
	cluster, err := overview.Read(limited, r.reader.Store)
	if err != nil && r.isForced {
		return overview.ReadCopy(ctx, r.reader.Store, false)
	}
	return cluster, err
}

// plan returns the nodes to reboot in their order, and those of a selector that are down. It refuses what would stop halfway.
// own is the node that the command runs on. That comes last, and the store's leader before it, so there is only one election.
func (r reboot) plan(cluster overview.Cluster, selector rollout.Selector, named []string, own string) (names, down []string, err error) {
	entries := lists.Map(cluster.Nodes, func(n overview.Node) registry.Entry { return n.Entry })
	chosen, err := ctl.ChooseNodes(entries, selector, named)
	if err != nil {
		return nil, nil, err
	}
	if len(chosen) > 1 && !r.waits {
		return nil, nil, cli.Usagef("--no-wait takes one node, because each must be back before the next reboots")
	}
	for _, c := range chosen {
		n, err := r.rebootable(cluster, c.Name)
		if err != nil {
			return nil, nil, err
		}
		if n.Status == nil && len(named) == 0 { // a node that is named may only be cut off from the store
			down = append(down, n.Name)
		} else {
			names = append(names, n.Name)
		}
	}
	rank := map[string]int{cluster.Store.Leader: 1}
	rank[own] = 2
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	return names, down, nil
}

// checkPermits refuses what the nodes' permits would refuse at present, however long the command waited.
func (r reboot) checkPermits(ctx context.Context, names []string) error {
	if r.isForced {
		return nil
	}
	cluster, err := pools.Read(ctx, r.reader.Store)
	if err != nil {
		return err
	}
	facts := cluster.Facts(nil)
	for _, name := range names {
		if refusal := facts.Ask(permit.Disruption{Node: name}); refusal != nil && !refusal.Passes {
			return fmt.Errorf("cannot reboot %s now, %s; --force reboots it all the same", name, refusal.Reason)
		}
	}
	return nil
}

// rebootable returns a node, unless the store needs it for its quorum.
func (r reboot) rebootable(cluster overview.Cluster, name string) (overview.Node, error) {
	i := slices.IndexFunc(cluster.Nodes, func(n overview.Node) bool { return n.Name == name })
	if i < 0 {
		return overview.Node{}, registry.UnknownError(name)
	}
	node, facts := cluster.Nodes[i], permit.Facts{Pools: []permit.Pool{cluster.Voters()}}
	if facts.Ask(permit.Disruption{Node: name}) != nil && !r.isForced {
		return node, fmt.Errorf("the store would lose its quorum without %s; wait until its other voters are back, or use --force", name)
	}
	return node, nil
}

// all stops at the first node that fails.
func (r reboot) all(ctx context.Context, names, down []string) error {
	for i, name := range names {
		progress := ""
		if len(names) > 1 {
			progress = fmt.Sprintf(" (%d of %d)", i+1, len(names))
		}
		err := r.one(ctx, name)
		if left := names[i+1:]; err != nil && len(left) > 0 {
			return fmt.Errorf("%w; to go on, run 'nodectl reboot %s'", err, strings.Join(left, " "))
		}
		if err != nil {
			return err
		}
		if r.waits {
			r.verbs.say(name + ": up again" + progress)
		}
	}
	if len(down) > 0 {
		return fmt.Errorf("these nodes are down, and were not rebooted: %s", rollout.Some(down))
	}
	return nil
}

// one starts over while the node waits for its permit, because what works on the node may change meanwhile.
func (r reboot) one(ctx context.Context, name string) error {
	const poll = 3 * time.Second
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	for said := ""; ; {
		err := r.attempt(ctx, name)
		if !errors.Is(err, errcode.Busy) {
			return err
		}
		if err.Error() != said {
			said = err.Error()
			r.verbs.say(said)
		}
		if !clock.Sleep(ctx, poll) {
			return fmt.Errorf("%s, and the time is up; --force reboots it all the same", said)
		}
	}
}

func (r reboot) attempt(ctx context.Context, name string) error {
	cluster, err := r.readCluster(ctx) // another voter may have gone since the plan
	if err != nil {
		return fmt.Errorf("%s was not rebooted: %w", name, err)
	}
	node, err := r.rebootable(cluster, name)
	if err != nil {
		return err
	}
	before := workingNode{entry: node.Entry}
	if r.waits && cluster.Store.Quorum { // without one, the node would only wait for the store
		before.services, _ = r.reader.RunningOn(ctx, name) // a reboot may be the repair of what prevents this
		before.baseline, err = r.captureBaseline(ctx, node.Node)
		if err != nil {
			return err
		}
	}
	state := ""
	show := func(step nodeapi.Step) {
		state = step.State
		r.verbs.say(name + ": " + state)
	}
	err = nodeapi.Reboot.Each(ctx, r.reader.Nodes, node.Node, r.timeout, nodeapi.RebootOrder{Force: r.isForced}, show)
	if r.isForced && state == "" && nodeapi.HasResponded(err) { // version.Previous asks for no permit, and refuses the parameter
		err = nodeapi.Reboot.Each(ctx, r.reader.Nodes, node.Node, r.timeout, nodeapi.RebootOrder{}, show)
	}
	if state != "rebooting" || nodeapi.HasResponded(err) { // any other error is noded stopping
		return errcode.Of(err).Received(ctl.OneLine(fmt.Sprintf("%s: %v", name, err)))
	}
	if !r.waits {
		return nil
	}
	return r.awaitReturn(ctx, before)
}

// A workingNode is what has worked on a node before its reboot.
type workingNode struct {
	entry    registry.Entry
	services []string
	baseline nodeapi.Baseline // of its health gate; nil if it has given none
}

// gateTimeout allows for health checks that are slow.
const gateTimeout = 3 * time.Minute

func (r reboot) captureBaseline(ctx context.Context, node registry.Node) (nodeapi.Baseline, error) {
	baseline, err := nodeapi.GetBaseline.Value(ctx, r.reader.Nodes, node, gateTimeout, nodeapi.None{})
	switch {
	case err == nil:
		return baseline, nil
	case r.isForced:
		r.verbs.say(fmt.Sprintf("%s: its units will not be compared: %v", node.Name, err))
	default:
		return nil, errors.New(ctl.OneLine(fmt.Sprintf("%s: cannot record what works: %v; --force reboots it all the same", node.Name, err)))
	}
	return nil, nil
}

// awaitReturn waits until a node is up under another boot ID, and works as it did.
func (r reboot) awaitReturn(ctx context.Context, before workingNode) error {
	const quiet = 30 * time.Second // in which most services start
	name, waitsFor, saidAt, said := before.entry.Name, "is not back", time.Now(), ""
	for {
		now, isBack := r.returned(ctx, before.entry)
		if isBack {
			err := r.judge(ctx, before, now)
			if err == nil {
				return nil
			}
			if ctx.Err() == nil {
				waitsFor = "is back with a problem (" + err.Error() + ")"
			}
		}
		if waitsFor != said && time.Since(saidAt) > quiet {
			r.verbs.say(name + " " + waitsFor + "; still waiting")
			saidAt, said = time.Now(), waitsFor
		}
		if !clock.Sleep(ctx, time.Second) {
			return errors.New(ctl.OneLine(fmt.Sprintf("%s %s, and the time is up; see 'nodectl nodes'", name, waitsFor)))
		}
	}
}

func (r reboot) returned(ctx context.Context, before registry.Entry) (now registry.Entry, isBack bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	entries, _, _ := registry.List(ctx, r.reader.Store) // the store may be away with the node
	for _, e := range entries {
		if e.Name == before.Name && e.Status != nil {
			return e, before.Status == nil || e.Status.BootID != before.Status.BootID
		}
	}
	return now, false
}

// judge fails while a node does not pass the gate of an update, has a new problem, or lacks a service of an application.
func (r reboot) judge(ctx context.Context, before workingNode, now registry.Entry) error {
	if before.baseline != nil {
		v, err := nodeapi.PassGate.Value(ctx, r.reader.Nodes, now.Node, gateTimeout, nodeapi.Payload[nodeapi.Baseline]{Body: before.baseline})
		if err != nil {
			return fmt.Errorf("cannot run its health gate: %w", err)
		}
		if v.Problem != "" {
			return errors.New(v.Problem)
		}
	}
	return r.reader.CheckReturned(ctx, before.entry, now, before.services)
}
