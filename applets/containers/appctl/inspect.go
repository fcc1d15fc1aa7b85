package appctl

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
)

func (a *verbs) inspectCommands() []*ucli.Command {
	sessions := ctl.SessionCommands()
	return []*ucli.Command{{
		Name: "ls", Usage: "List the cluster's applications", Description: "appctl ls", Flags: []ucli.Flag{ctl.FormatFlag()}, Action: a.list,
	}, {
		Name: "status", Usage: "Show what each service does; fails if the application does not work", Description: "appctl status -o json",
		Flags: []ucli.Flag{ctl.FormatFlag()}, Action: a.status,
	}, {
		Name: "logs", ArgsUsage: "[SERVICE...]", Usage: "Print the logs of all containers, merged by time", Description: "appctl logs --since 10m\nappctl logs -f web worker",
		Flags: append(without(ctl.LogsFlags(), "unit", "container", "lines"),
			&ucli.IntFlag{Name: "lines", Aliases: []string{"n", "tail"}, Value: 100, DefaultText: "100; all with --since", Usage: "the newest `NUMBER` of lines of each container, or all"},
			&ucli.BoolFlag{Name: "timestamps", Aliases: []string{"t"}, Hidden: true}, // each line has one
			&ucli.BoolFlag{Name: "no-color", Hidden: true},                           // and no colour
			ctl.FormatFlag(), ctl.TimeoutFlag(30*time.Second)),
		Action: a.logs,
	}, {
		Name: "history", Usage: "List the revisions, and what each has changed", Description: "appctl history", Flags: []ucli.Flag{ctl.FormatFlag()}, Action: a.History,
	}, {
		Name: "exec", ArgsUsage: "SERVICE [COMMAND [ARG...]]", Usage: "Run a command, or /bin/sh, in a container of a service", Description: "appctl exec db psql",
		Flags: without(sessions[0].Flags), Action: a.inService,
	}, {
		Name: "run", ArgsUsage: "SERVICE [COMMAND [ARG...]]", Usage: "Run a command in a one-off container of a service", Description: "appctl run web ./manage createsuperuser",
		Flags:  append(without(sessions[1].Flags), &ucli.BoolFlag{Name: "rm", Hidden: true}, &ucli.BoolFlag{Name: "no-deps", Hidden: true}), // both always hold
		Action: a.inService,
	}, {
		Name: "run-job", ArgsUsage: "SERVICE", Usage: "Run a service that has a schedule now", Description: "appctl run-job report",
		Flags: appverb.ChangeFlags(), Action: a.Action(plan.RunJob),
	}}
}

func (a *verbs) list(ctx *ucli.Context) error {
	return a.WithClient(ctx, func(client *apps.Client) error {
		all, err := client.List(ctx.Context, ctx.Args().First(), appstatus.Brief)
		if err != nil {
			return err
		}
		if len(all) > 0 && all[0].IsRehearsal {
			a.Warnf("%s", rehearsal.Notice)
		}
		rows := [][]string{{"NAME", "STATE", "REVISION", "SERVICES", "NODES", "URL"}}
		for _, app := range all {
			urls := strings.Join(app.URLs(), " ")
			rows = append(rows, []string{app.Name, app.State, fmt.Sprint(app.Revision), fmt.Sprint(len(app.Services)), ctl.NodesCell(app.Nodes), urls})
		}
		return ctl.PrintRows(a.Out, ctx, all, rows)
	})
}

func (a *verbs) read(ctx *ucli.Context, depth appstatus.Depth) (app appstatus.Application, err error) {
	err = a.WithClient(ctx, func(client *apps.Client) (err error) {
		app, err = client.Status(ctx.Context, ctx.Args().First(), depth)
		return err
	})
	return app, err
}

func (a *verbs) status(ctx *ucli.Context) error {
	app, err := a.read(ctx, appstatus.Full)
	if err != nil {
		return err
	}
	if len(app.Problems) > 0 {
		a.Fail()
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(a.Out).Encode(app)
	}
	a.announce(ctx)
	a.Sayf("%s: %s; %s", app.Name, app.State, app.Rollout)
	for _, rows := range app.Tables() {
		a.Sayf("")
		if err := ctl.PrintRows(a.Out, ctx, app, rows, "URL"); err != nil {
			return err
		}
	}
	if app.HasLeftovers() {
		a.Sayf("no service uses these leftovers, and they are not backed up; see %s", a.Words.Quote("leftovers", app.Name))
	}
	if app.WorstLoss != nil || len(app.Notes)+len(app.Problems) > 0 {
		a.Sayf("")
	}
	if app.WorstLoss != nil {
		for _, line := range app.WorstLoss.Lines() {
			a.Sayf("%s", ctl.OneLine(line))
		}
	}
	for _, f := range app.Findings { // each is a note or a problem
		a.NoteShown(f.Topic())
	}
	for _, note := range app.Notes {
		a.Sayf("note: %s", note)
	}
	for _, problem := range app.Problems {
		a.Sayf("problem: %s", problem)
	}
	return nil
}

func (a *verbs) logs(ctx *ucli.Context) error {
	query, err := ctl.LogsQuery(ctl.WithOperands(ctx), time.Now(), ctl.AllLogLines)
	if err != nil {
		return err
	}
	query.Project, query.Services = ctx.Args().First(), ctx.Args().Tail()
	app, err := a.read(ctx, appstatus.Public)
	if err != nil {
		return err
	}
	nodes, err := nodesWithLogs(ctx, app, ctx.Args().Tail())
	if err != nil {
		return err
	}
	for _, s := range app.Services {
		if s.IsScheduled() && slices.Contains(ctx.Args().Tail(), s.Name) {
			a.Warnf("service %s runs on a schedule; 'nodectl logs --unit job-%s.%[1]s.service' has the output of its runs", s.Name, app.Name)
		}
	}
	return ctl.PrintLogs(a.Call, ctx, nodes, query)
}

func (a *verbs) inService(ctx *ucli.Context) error {
	if ctx.NArg() < 2 {
		return cli.Usagef("missing operand: name a service; 'appctl status' lists them")
	}
	operands := ctx.Args().Tail()
	operands[0] = ctx.Args().First() + "/" + operands[0]
	return ctl.RunSession(ctl.WithOperands(ctx, operands...), a.Words)
}
