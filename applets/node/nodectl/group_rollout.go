package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func (g groupVerbs) pause(ctx *ucli.Context, client *apps.Client, name string) error {
	status, err := changeRollout(ctx, client, name, catalog.Writer.Pause)
	if err != nil {
		return err
	}
	if applying := status.With(rollout.Applying); len(applying) > 0 {
		g.Sayf("%s: these nodes finish what they have begun: %s", name, rollout.Some(applying))
	}
	g.Sayf("%s: %s", name, status.Summary())
	return nil
}

func (g groupVerbs) resume(ctx *ucli.Context, client *apps.Client, name string) error {
	status, err := changeRollout(ctx, client, name, catalog.Writer.Resume)
	if err != nil {
		return err
	}
	if status.Phase != rollout.Rolling {
		g.Sayf("%s: no longer paused; %s", name, status.Summary())
		return nil
	}
	g.Sayf("%s: resumed revision %d", name, status.Target.Number)
	return followUnlessTold(ctx, client, status)
}

func (g groupVerbs) promote(ctx *ucli.Context, client *apps.Client, name string) error {
	status, err := changeRollout(ctx, client, name, catalog.Writer.Promote)
	if err != nil {
		return err
	}
	g.Sayf("%s: ended the soak of revision %d", name, status.Target.Number)
	return followUnlessTold(ctx, client, status)
}

func followUnlessTold(ctx *ucli.Context, client *apps.Client, status rollout.Status) error {
	if ctx.Bool("no-wait") {
		return nil
	}
	return client.Rollouts().Follow(ctx.Context, status.Name, status.Target.Number)
}

// changeRollout returns the group's status after the change.
func changeRollout(ctx *ucli.Context, client *apps.Client, name string, change func(catalog.Writer, context.Context, *catalog.Catalog, string) error) (rollout.Status, error) {
	if _, err := ctl.OperatorAccess(ctx); err != nil {
		return rollout.Status{}, err
	}
	c, err := openCatalog(ctx.Context, client)
	if err != nil {
		return rollout.Status{}, err
	}
	if err := change(catalog.NewWriter(client.Store, client.Access), ctx.Context, c, name); err != nil {
		return rollout.Status{}, err
	}
	err = c.Refresh(ctx.Context)
	return c.State().Status(name), err
}

// maxMemberRows leaves room on a screen for the lines above the table.
const maxMemberRows = 16

// memberRows returns the table of `group status`. In a large group, nodes that are alike share a row, and the rows with a reason come last.
func memberRows(members []rollout.Member, listsAll bool) (rows [][]string) {
	type state struct{ revision, standing, reason string }
	var states []state
	nodes := map[state][]string{}
	for _, m := range members {
		s := state{describeHeld(m), describeStanding(m), cmp.Or(m.Reason, m.Kept)}
		rows = append(rows, []string{m.Node, s.revision, s.standing, s.reason})
		if nodes[s] == nil {
			states = append(states, s)
		}
		nodes[s] = append(nodes[s], m.Node)
	}
	if listsAll || len(rows) <= maxMemberRows {
		return rows
	}
	slices.SortStableFunc(states, func(a, b state) int { return cmp.Compare(a.reason, b.reason) })
	rows = nil
	left := len(members)
	for _, s := range states[:min(len(states), maxMemberRows-1)] {
		rows = append(rows, []string{rollout.Some(nodes[s]), s.revision, s.standing, s.reason})
		left -= len(nodes[s])
	}
	if left > 0 {
		rows = append(rows, []string{fmt.Sprintf("%d more", left), "", "", "--all lists them"})
	}
	return rows
}
