package nodectl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/apps"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

func (a *appVerbs) storageCommands(groups *ucli.Command) []*ucli.Command {
	borrow := func(name, usage, example string, more ...ucli.Flag) *ucli.Command {
		original := groups.Command(name)
		return &ucli.Command{
			Name: name, ArgsUsage: "[SERVICE...]", Usage: usage, Description: example, Flags: append(more, borrowFlags(original)...), Action: original.Action,
		}
	}
	move := borrow("move", "Move the application, or some services, with the data to another node", "appctl move --to node2")
	move.Action = a.moving(move.Action)
	backup := borrow("backup", "Back up the data now", "appctl backup")
	backup.Action = a.withTransfers(1, func(ctx *ucli.Context, t group.Transfers) error {
		a.warnOfUnsaved(ctx, t.Catalog)
		return backUp(ctx, t)
	})
	deploy := &ucli.BoolFlag{Name: "deploy", Usage: "take the images and definitions of the Compose file, as for a later version of a database"}
	return []*ucli.Command{
		move, backup,
		borrow("snapshots", "List the backups", "appctl snapshots db", ctl.BuildOnFlag()),
		borrow("restore", "Bring the application back from a backup", "appctl restore\nappctl restore db --snapshot 4f1c9a2e", yesFlag(), deploy, ctl.BuildOnFlag(), changeEnvFileFlag()),
		{
			Name: "leftovers", Usage: "List the data that no service uses any more, on all nodes", Description: "appctl leftovers --all\nappctl leftovers -p shop --delete",
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "all", Aliases: []string{"a"}, Usage: "those of all applications"},
				&ucli.BoolFlag{Name: "delete", Usage: "delete them for good"},
				&ucli.BoolFlag{Name: "copies", Usage: "with --delete: also the copies that restores and moves have left"},
				&ucli.StringSliceFlag{Name: "node", Usage: "only on the node `NAME`; may be repeated"},
				yesFlag(), ctl.FormatFlag(), ctl.TimeoutFlag(5 * time.Minute),
			},
			Action: a.leftovers,
		},
	}
}

func (a *appVerbs) warnOfUnsaved(ctx *ucli.Context, c *group.Catalog) {
	reports, _ := c.Reports(ctx.Context, a.name) // a new application has none
	for _, r := range reports {
		for _, data := range r.Unsaved {
			a.warnf("service %s: no backup has %s", r.Service, data)
		}
	}
}

func (a *appVerbs) agreeToRestore(ctx *ucli.Context, c *group.Catalog) error {
	if c.InEffect(a.name).Digest == "" {
		return a.agree(ctx, "")
	}
	a.warnOfUnsaved(ctx, c)
	return a.agree(ctx, "replaces the data that "+a.name+" has now")
}

// moving takes all services with data if none is named.
func (a *appVerbs) moving(move ucli.ActionFunc) ucli.ActionFunc {
	return a.withCatalog(func(ctx *ucli.Context, _ *clientv3.Client, c *group.Catalog) error {
		name := ctx.Args().First()
		if ctx.String("to") == "" {
			return cli.Usagef("missing node: give --to NODE")
		}
		if ctx.NArg() > 1 {
			return move(ctx)
		}
		services, err := c.Services(ctx.Context, name)
		if err != nil {
			return err
		}
		operands := []string{name}
		for _, s := range services {
			if len(s.Data) > 0 && len(s.Nodes) < 2 {
				operands = append(operands, s.Name)
			}
		}
		if len(operands) > 1 {
			return move(ctl.WithOperands(ctx, operands...))
		}
		return a.adjust(func(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
			return c.Relocation(ctx.Context, name, ctx.String("to"))
		})(ctx)
	})
}

// draftIfGone reads the project's files only with --deploy, or if the cluster does not have the application, as after its loss.
func (a *appVerbs) draftIfGone(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if err := ctl.Exclusive(ctx, "deploy", "undo", "data-only"); err != nil {
		return group.Draft{}, err
	}
	if ctx.Bool("deploy") {
		return a.fromProject(ctx, c)
	}
	name := ctx.Args().First()
	if c.InEffect(name).Digest != "" || len(a.project.Files) == 0 {
		if ctx.IsSet("env-file") || ctx.IsSet("profile") {
			a.warnf("the variables and profiles of the revision in effect apply; to change them, deploy first")
		}
		return group.Draft{Group: name}, nil
	}
	return a.fromProject(ctx, c)
}

func (a *appVerbs) leftovers(ctx *ucli.Context) error {
	if err := cmp.Or(ctl.Exclusive(ctx, "all", "project-name"), ctl.Exclusive(ctx, "delete", "output")); err != nil {
		return err
	}
	request, nodes, err := ctl.Targets(ctx, "/v1/data")
	if err != nil {
		return err
	}
	found, ends := []apps.Data{}, ctl.Tally{Call: a.Call}
	fanout.Run(ctx.Context, request, nodes, fanout.Handler[group.Stored]{
		Object: func(node string, s group.Stored) {
			if s.Leftover && (ctx.Bool("all") || s.Group == ctx.Args().First()) {
				found = append(found, apps.Data{Node: node, Stored: s})
			}
		},
		End: func(node string, err error) { ends.End(node, err) },
	})
	if err := ctl.WithStore(ctx, func(store *clientv3.Client) error { return markLeftBehind(ctx, store, found) }); err != nil {
		return err
	}
	slices.SortStableFunc(found, func(x, y apps.Data) int {
		return cmp.Or(cmp.Compare(x.Group, y.Group), cmp.Compare(x.Node, y.Node))
	})
	rows := [][]string{{"APPLICATION", "NODE", "DATA", "SIZE", "NOTE"}}
	for _, d := range found {
		rows = append(rows, []string{d.Group, d.Node, d.Name, d.Size(), whyKept(ctx, d)})
	}
	if err := ctl.PrintRows(a.Out, ctx, found, rows); err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(d apps.Data) bool { return whyKept(ctx, d) != "" })
	if ends.Err() != nil || !ctx.Bool("delete") {
		return ends.Err()
	}
	if len(found) == 0 {
		a.say("nothing to delete")
		return nil
	}
	if err := a.agree(ctx, "deletes that data for good"); err != nil {
		return err
	}
	if err := ctl.WithStore(ctx, func(store *clientv3.Client) error {
		return ctl.ExplainStore(ctx, checkAtRest(ctx.Context, store, found))
	}); err != nil {
		return err
	}
	return a.deleteLeftovers(ctx.Context, request, nodes, found)
}

// markLeftBehind adds what no node knows of its own leftovers.
func markLeftBehind(ctx *ucli.Context, store *clientv3.Client, leftovers []apps.Data) error {
	list := group.List
	if ctx.Bool("delete") {
		list = group.ListCurrent
	}
	statuses, err := list(ctx.Context, store)
	for i, d := range leftovers {
		leftovers[i].Displaced = d.Displaced || slices.ContainsFunc(statuses, d.IsLeftBehind)
	}
	return ctl.ExplainStore(ctx, err)
}

// whyKept returns "" for a leftover that --delete takes.
func whyKept(ctx *ucli.Context, d apps.Data) string {
	switch {
	case d.External:
		return "--delete leaves it; it is at " + d.Path
	case d.Displaced && !ctx.Bool("copies"):
		return "it may have what the data in use lacks; --delete takes it only with --copies"
	}
	return ""
}

// checkAtRest refuses while a node's copy may be the only good one, as when its service has lost its labels.
func checkAtRest(ctx context.Context, store *clientv3.Client, doomed []apps.Data) error {
	statuses, err := group.ListCurrent(ctx, store)
	for _, s := range statuses {
		isConcerned := slices.ContainsFunc(doomed, func(d apps.Data) bool { return d.Group == s.Name })
		lacksNode := slices.ContainsFunc(s.Members, func(m rollout.Member) bool { return m.Down || m.Standing != rollout.Current })
		isFinished := s.Phase == rollout.Done || s.Phase == rollout.Reverted
		if isConcerned && (!isFinished || lacksNode || s.Problem != "") {
			return fmt.Errorf("nothing was deleted, because %s may still need its data: %s; repair or remove it first", s.Name, cmp.Or(s.Problem, s.Summary()))
		}
	}
	return err
}

func (a *appVerbs) deleteLeftovers(ctx context.Context, request fanout.Request, nodes []registry.Node, doomed []apps.Data) (failure error) {
	request.Method = http.MethodPost
	for len(doomed) > 0 && failure == nil {
		first := doomed[0]
		var paths []string
		for len(doomed) > 0 && doomed[0].Group == first.Group && doomed[0].Node == first.Node {
			paths, doomed = append(paths, doomed[0].Path), doomed[1:]
		}
		body, _ := json.Marshal(paths) // strings always encode
		request.Path = "/v1/groups/" + url.PathEscape(first.Group) + "/delete-leftovers?timeout=" + request.Timeout.String()
		request.Bodies = map[string][]byte{first.Node: body}
		at := slices.IndexFunc(nodes, func(n registry.Node) bool { return n.Name == first.Node })
		fanout.Run(ctx, request, nodes[at:at+1], fanout.Handler[group.Stored]{
			Object: func(string, group.Stored) {},
			End: func(node string, err error) {
				if err != nil {
					failure = errors.New(ctl.OneLine(node + ": " + err.Error()))
					return
				}
				a.say("%s: deleted %d of the leftovers of %s", node, len(paths), first.Group)
			},
		})
	}
	return failure
}
