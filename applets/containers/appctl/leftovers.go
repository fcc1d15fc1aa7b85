package appctl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
)

func (a *verbs) leftoversCommand() *ucli.Command {
	return &ucli.Command{
		Name: "leftovers", Usage: "List the data that no service uses any more, on all nodes", Description: "appctl leftovers --all\nappctl leftovers -p shop --delete",
		Flags: append(appverb.ChangeFlags(),
			&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "those of all applications"},
			&ucli.BoolFlag{Name: "delete", Usage: "delete them for good"},
			&ucli.BoolFlag{Name: "copies", Usage: "with --delete: also the copies that restores and moves have left"},
			&ucli.StringSliceFlag{Name: "node", Usage: "only on the node `NAME`; may be repeated"},
			ctl.FormatFlag(), ctl.TimeoutFlag(5*time.Minute),
		),
		Action: a.leftovers,
	}
}

func (a *verbs) leftovers(ctx *ucli.Context) error {
	if err := cmp.Or(ctl.Exclusive(ctx, "all", "project-name"), ctl.Exclusive(ctx, "delete", "output")); err != nil {
		return err
	}
	transport, nodes, err := ctl.Targets(ctx)
	if err != nil {
		return err
	}
	found, ends := []appstatus.Data{}, ctl.Tally{Call: a.Call}
	for _, r := range nodeapi.AllData.Ask(ctx.Context, transport, nodes, ctx.Duration("timeout"), nodeapi.None{}) {
		ends.End(r.Node, r.Err)
		for _, s := range r.Values {
			if s.Leftover && (ctx.Bool("all") || s.Group == ctx.Args().First()) {
				found = append(found, appstatus.Data{Node: r.Node, Stored: s})
			}
		}
	}
	if err := ctl.WithStore(ctx, func(store *clientv3.Client) error { return markLeftBehind(ctx, store, found) }); err != nil {
		return err
	}
	slices.SortStableFunc(found, func(x, y appstatus.Data) int {
		return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Node, y.Node))
	})
	rows := [][]string{{"APPLICATION", "NODE", "DATA", "SIZE", "NOTE"}}
	for _, d := range found {
		rows = append(rows, []string{d.Group, d.Node, d.Name, d.Size(), whyKept(d, ctx.Bool("copies"))})
	}
	if err := ctl.PrintRows(a.Out, ctx, found, rows, "NOTE"); err != nil {
		return err
	}
	if ends.Err() != nil {
		return ends.Err()
	}
	found, err = a.chooseDoomed(ctx, found)
	if len(found) == 0 {
		return err
	}
	err = ctl.WithStore(ctx, func(store *clientv3.Client) error {
		statuses, err := records.ListCurrent(ctx.Context, store)
		return cmp.Or(ctl.ExplainStore(ctx, err), checkAtRest(statuses, found))
	})
	if err != nil {
		return err
	}
	return a.deleteLeftovers(ctx, transport, nodes, found)
}

// chooseDoomed returns the leftovers that the operator has asked to delete, and has consented to lose.
func (a *verbs) chooseDoomed(ctx *ucli.Context, found []appstatus.Data) ([]appstatus.Data, error) {
	if !ctx.Bool("delete") {
		return nil, nil
	}
	found = slices.DeleteFunc(found, func(d appstatus.Data) bool { return whyKept(d, ctx.Bool("copies")) != "" })
	if len(found) == 0 {
		a.Sayf("nothing to delete")
		return nil, nil
	}
	deletion := plan.LeftoverDeletion{Count: len(found), Yes: ctx.Bool("yes")}
	if ctx.Bool("dry-run") {
		a.Sayf("risk: %s", deletion.Risk())
		return nil, nil
	}
	if err := deletion.Consent().Obtain(a.Asker()); err != nil {
		return nil, err
	}
	return found, nil
}

// markLeftBehind adds what no node knows of its own leftovers.
func markLeftBehind(ctx *ucli.Context, store *clientv3.Client, leftovers []appstatus.Data) error {
	list := records.List
	if ctx.Bool("delete") {
		list = records.ListCurrent
	}
	statuses, err := list(ctx.Context, store)
	for i, d := range leftovers {
		leftovers[i].Displaced = d.Displaced || slices.ContainsFunc(statuses, d.IsLeftBehind)
	}
	return ctl.ExplainStore(ctx, err)
}

// whyKept returns "" for a leftover that --delete takes.
func whyKept(d appstatus.Data, takesCopies bool) string {
	switch {
	case d.External:
		return "--delete leaves it; it is at " + d.Path
	case d.Displaced && !takesCopies:
		return "it may have what the data in use lacks; --delete takes it only with --copies"
	}
	return ""
}

// checkAtRest refuses while a node's copy may be the only good one, as when its service has lost its labels.
func checkAtRest(statuses []rollout.Status, doomed []appstatus.Data) error {
	for _, s := range statuses {
		isConcerned := slices.ContainsFunc(doomed, func(d appstatus.Data) bool { return d.Group == s.Name })
		lacksNode := slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Down || m.Standing != rollout.Current })
		isFinished := s.Phase == rollout.Done || s.Phase == rollout.Reverted
		if isConcerned && (!isFinished || lacksNode || s.Problem != "") {
			return fmt.Errorf("nothing was deleted, because %s may still need its data: %s; repair or remove it first", s.Name, cmp.Or(s.Problem, s.Summary()))
		}
	}
	return nil
}

func (a *verbs) deleteLeftovers(ctx *ucli.Context, transport nodeapi.HTTP, nodes []registry.Node, doomed []appstatus.Data) error {
	for len(doomed) > 0 {
		first := doomed[0]
		var paths []string
		for len(doomed) > 0 && doomed[0].Group == first.Group && doomed[0].Node == first.Node {
			paths, doomed = append(paths, doomed[0].Path), doomed[1:]
		}
		at := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.Name == first.Node })
		request := nodeapi.GroupWith[[]string]{Name: first.Group, Body: paths}
		if _, err := nodeapi.DeleteLeftovers.AskOne(ctx.Context, transport, nodes[at], ctx.Duration("timeout"), request); err != nil {
			return errors.New(ctl.OneLine(first.Node + ": " + err.Error()))
		}
		a.Sayf("%s: deleted %d of the leftovers of %s", first.Node, len(paths), first.Group)
	}
	return nil
}
