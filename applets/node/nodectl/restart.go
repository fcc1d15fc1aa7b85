package nodectl

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/noded/overview"
)

// A nodeStep is how far a reboot has come on a node.
type nodeStep struct {
	State string   `json:"state"`
	Names []string `json:"names"`
}

// order posts a request to one node, prints its steps, and returns the last of them.
func (c inspectVerbs) order(ctx context.Context, request fanout.Request, node registry.Node) (state string, err error) {
	request.Method = http.MethodPost
	request.Timeout += 15 * time.Second // the node's own error says more
	fanout.Run(ctx, request, []registry.Node{node}, fanout.Handler[nodeStep]{
		Object: func(_ string, step nodeStep) {
			state = step.State
			if state != "absent" {
				c.say(strings.TrimSpace(node.Name + ": " + state + " " + strings.Join(step.Names, " ")))
			}
		},
		End: func(_ string, failure error) { err = failure },
	})
	return state, err
}

// say prints a line of progress at once. A lost terminal is no reason to stop.
func (c inspectVerbs) say(line string) {
	_, _ = fmt.Fprintln(c.Out, ctl.OneLine(line))
	_ = c.Out.Flush()
}

func (c inspectVerbs) restart(ctx *ucli.Context) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	name := ctx.Args().First()
	if name == "" || strings.ContainsAny(name, "*?[") {
		return cli.Usagef("invalid name %q: name one unit, container or service", name)
	}
	_, nodes, err := ctl.Targets(ctx, "")
	if err != nil {
		return err
	}
	return newGroupVerbs(c.Call, nil).WithClient(ctx, func(client *apps.Client) error {
		return client.RestartOn(ctx.Context, name, nodes, ctx.Duration("timeout"), ctx.Bool("dry-run"))
	})
}

func (c inspectVerbs) reboot(ctx *ucli.Context) error {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return err
	}
	access, err := ctl.OperatorAccess(ctx)
	if err != nil {
		return err
	}
	timeout := ctx.Duration("timeout")
	call, cancel := context.WithTimeout(ctx.Context, timeout)
	defer cancel()
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		node, err := rebootable(call, store, ctx.Args().First(), ctx.Bool("force"))
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		reader := &apps.Reader{Store: store, Access: access, Nodes: fanout.Nodes{Access: access}, Depth: apps.Brief}
		var services []string
		if !ctx.Bool("no-wait") {
			services, _ = reader.RunningOn(call, node.Name) // a reboot may be the repair of what prevents this
		}
		request := fanout.Request{Access: access, Path: "/v1/reboot?timeout=" + url.QueryEscape(timeout.String()), Timeout: timeout}
		state, err := c.order(call, request, node.Node)
		_, refused := errors.AsType[fanout.Failure](err)
		if state != "rebooting" || refused { // any other error is noded stopping
			return errors.New(ctl.OneLine(fmt.Sprintf("%s: %v", node.Name, err)))
		}
		if ctx.Bool("no-wait") {
			return nil
		}
		return c.awaitReturn(call, reader, node, services)
	})
}

// rebootable returns a node, unless the store needs it for its quorum.
func rebootable(ctx context.Context, store *clientv3.Client, name string, force bool) (overview.Node, error) {
	limited, cancel := context.WithTimeout(ctx, 10*time.Second)
	cluster, err := overview.Read(limited, store)
	cancel()
	if err != nil && force {
		cluster, err = overview.ReadCopy(ctx, store, false)
	}
	if err != nil {
		return overview.Node{}, err
	}
	i := slices.IndexFunc(cluster.Nodes, func(n overview.Node) bool { return n.Name == name })
	if i < 0 {
		return overview.Node{}, registry.UnknownError(name)
	}
	node, s := cluster.Nodes[i], cluster.Store
	votes := node.Store == overview.Voter && node.Status != nil
	if votes && s.Voters > 1 && 2*(s.LiveVoters-1) <= s.Voters && !force { // an only voter can never be spared
		return node, fmt.Errorf("the store would lose its quorum without %s, since %d of its %d voters are up; bring the others back first, or use --force", name, s.LiveVoters, s.Voters)
	}
	return node, nil
}

// awaitReturn waits until a node is up under another boot ID, has no problem that it did not have before, and its services work again.
func (c inspectVerbs) awaitReturn(ctx context.Context, reader *apps.Reader, before overview.Node, services []string) error {
	var old registry.Status
	if before.Status != nil {
		old = *before.Status
	}
	waitsFor := "is not back"
	for {
		limited, cancel := context.WithTimeout(ctx, 5*time.Second)
		entries, _, _ := registry.List(limited, reader.Store) // the store may be away with the node
		cancel()
		for _, e := range entries {
			if e.Name != before.Name || e.Status == nil || e.Status.BootID == old.BootID {
				continue
			}
			err := reader.CheckReturned(ctx, before.Entry, e, services)
			if err == nil {
				c.say(e.Name + ": up again")
				return nil
			}
			if ctx.Err() == nil {
				waitsFor = "is back with a problem (" + err.Error() + ")"
			}
		}
		select {
		case <-ctx.Done():
			return errors.New(ctl.OneLine(fmt.Sprintf("%s %s, and the time is up; see 'nodectl nodes'", before.Name, waitsFor)))
		case <-time.After(time.Second):
		}
	}
}
