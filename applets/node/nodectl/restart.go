package nodectl

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/fanout"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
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
