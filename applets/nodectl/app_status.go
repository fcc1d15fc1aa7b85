package nodectl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/fanout"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cluster/apps"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/quote"
)

func readApplication(ctx *ucli.Context, store *clientv3.Client, name string, depth apps.Depth) (apps.Application, error) {
	all, err := readApplications(ctx, store, name, depth)
	if err != nil {
		return apps.Application{}, err
	}
	if len(all) == 0 {
		return apps.Application{}, explainAbsence(ctx, store, name)
	}
	return all[0], nil
}

// explainAbsence names the way back to a removed application, if the caller has one.
func explainAbsence(ctx *ucli.Context, store *clientv3.Client, name string) error {
	access, err := ctl.FindAccess(ctx)
	if err != nil {
		return err
	}
	c, err := group.OpenAs(ctx.Context, store, access, nil)
	if err != nil || len(c.BeforeRemoval(name).Services) == 0 {
		return group.UnknownError(name)
	}
	return fmt.Errorf("%s was removed; 'appctl rollback -p %[1]s' brings it back, and 'appctl leftovers -p %[1]s' lists its data", name)
}

func readApplications(ctx *ucli.Context, store *clientv3.Client, name string, depth apps.Depth) ([]apps.Application, error) {
	access, err := ctl.FindAccess(ctx)
	if err != nil {
		return nil, err
	}
	all, err := (&apps.Reader{Store: store, Access: access, Nodes: fanout.Nodes{Access: access}, Depth: depth}).Read(ctx.Context, name)
	return all, ctl.ExplainStore(ctx, err)
}

func (a *appVerbs) listApplications(ctx *ucli.Context) error {
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		all, err := readApplications(ctx, store, ctx.Args().First(), apps.Brief)
		if err != nil {
			return err
		}
		rows := [][]string{{"NAME", "STATE", "REVISION", "SERVICES", "NODES", "URL"}}
		for _, app := range all {
			var urls []string
			for _, s := range app.Services {
				urls = append(urls, s.URLs...)
			}
			rows = append(rows, []string{app.Name, app.State, fmt.Sprint(app.Revision), fmt.Sprint(len(app.Services)), strings.Join(app.Nodes, ","), cmp.Or(urls...)})
		}
		return ctl.PrintRows(a.Out, ctx, all, rows)
	})
}

func (a *appVerbs) showStatus(ctx *ucli.Context, store *clientv3.Client, name string) error {
	app, err := readApplication(ctx, store, name, apps.Full)
	if err != nil {
		return err
	}
	for i, note := range app.Notes {
		app.Notes[i] = withProjectOptions(ctx, note)
	}
	if len(app.Problems) > 0 {
		a.Fail()
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(a.Out).Encode(app)
	}
	a.announce(ctx)
	a.say("%s: %s; %s", name, app.State, app.Rollout)
	for _, rows := range app.Tables() {
		a.say("")
		if err := ctl.PrintRows(a.Out, ctx, app, rows); err != nil {
			return err
		}
	}
	if len(app.Notes)+len(app.Problems) > 0 {
		a.say("")
	}
	for _, note := range app.Notes {
		a.say("note: %s", note)
	}
	for _, problem := range app.Problems {
		a.say("problem: %s", problem)
	}
	return nil
}

// withProjectOptions makes the advice to deploy mean the project that the command line has chosen.
func withProjectOptions(ctx *ucli.Context, note string) string {
	command := "'appctl deploy"
	add := func(option string, values ...string) {
		for _, value := range values {
			if value != "" {
				command += " " + option + " " + quote.Needed(value)
			}
		}
	}
	add("-f", repeated.Of(ctx, "file")...)
	add("-p", ctx.String("project-name"))
	add("--project-directory", ctx.String("project-directory"))
	add("--env-file", repeated.Of(ctx, "env-file")...)
	add("--context", ctx.String("context"))
	return strings.NewReplacer("'appctl deploy'", command+"'", "'appctl deploy --pull'", command+" --pull'").Replace(note)
}

func (a *appVerbs) logs(ctx *ucli.Context) error {
	query, err := ctl.LogsQuery(ctl.WithOperands(ctx), time.Now())
	if err != nil {
		return err
	}
	query["project"], query["service"] = []string{ctx.Args().First()}, ctx.Args().Tail()
	var app apps.Application
	err = ctl.WithStore(ctx, func(store *clientv3.Client) (err error) {
		app, err = readApplication(ctx, store, ctx.Args().First(), apps.Public)
		return err
	})
	if err != nil {
		return err
	}
	nodes, err := app.NodesWithLogs(ctx.Args().Tail())
	if err != nil {
		return err
	}
	for _, s := range app.Services {
		if s.IsScheduled() && slices.Contains(ctx.Args().Tail(), s.Name) {
			a.warnf("service %s runs on a schedule; 'nodectl logs --unit job-%s.%[1]s.service' has the output of its runs", s.Name, app.Name)
		}
	}
	return ctl.PrintLogs(a.Call, ctl.OnNodes(ctx, nodes), query)
}
