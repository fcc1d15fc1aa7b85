package nodectl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/noded/dashboard"
)

const (
	// briefTimeout is how long a login or `nodectl health` waits for the store.
	briefTimeout = 2 * time.Second
	briefLines   = 10
)

func (c clusterVerbs) problemCommands() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "problems", Usage: "List what needs attention, each with the next command to type", Description: "nodectl problems\nnodectl problems -o json",
			Flags: []ucli.Flag{
				&ucli.BoolFlag{Name: "login", Hidden: true}, // for /etc/profile
				ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(5 * time.Second),
			},
			Action: c.problems,
		}, {
			Name: "notify", Usage: "Have the cluster report its problems to a webhook; without options, show the settings",
			Description: "nodectl notify --webhook https://ntfy.example.com/TOPIC --template '{{message}}'\nnodectl notify --heartbeat https://monitor.example.com/ping/KEY",
			Flags: []ucli.Flag{
				&ucli.StringFlag{Name: "webhook", Usage: "post each problem and its end to `URL`; - reads it from standard input, and off removes it"},
				&ucli.StringFlag{Name: "template", DefaultText: "JSON for Slack and Discord", Usage: "the `BODY` of a request, in which {{message}} is replaced"},
				&ucli.DurationFlag{Name: "delay", DefaultText: "2m", Usage: "report a problem, or its end, once it has lasted for `DURATION`"},
				&ucli.StringFlag{Name: "heartbeat", Usage: "request `URL` each minute while the cluster works; also takes - and off"},
				&ucli.BoolFlag{Name: "test", Usage: "send a test again"},
				&ucli.BoolFlag{Name: "decline", Usage: "do without alerts, which ends the warning that there are none"},
				ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(time.Minute),
			},
			Action: c.notify,
		},
	}
}

// readProblems falls back to what a node finds by itself. It returns that together with the error.
// It has some patience for the nodes that have only just started, and names those that still are.
func readProblems(ctx *ucli.Context, timeout, patience time.Duration) (problems []overview.Problem, starting []string, err error) {
	read := func(store *clientv3.Client) error {
		call, cancel := context.WithTimeout(ctx.Context, timeout)
		defer cancel()
		cluster, err := overview.Read(call, store)
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		groups, err := records.List(call, store)
		problems, starting = cluster.Problems(groups), cluster.Starting()
		return ctl.ExplainStore(ctx, err)
	}
	err = ctl.WithStore(ctx, func(store *clientv3.Client) error {
		for deadline := time.Now().Add(patience); ; {
			err := read(store)
			isFinal := err != nil || len(starting) == 0 || !time.Now().Before(deadline)
			if isFinal || !clock.Sleep(ctx.Context, time.Second/2) {
				return err
			}
		}
	})
	if err == nil || !ctl.IsNode() || ctx.String("credentials") != "" {
		return problems, starting, err
	}
	if errors.Is(err, local.ErrAlone) {
		err = nil
	}
	call, cancel := context.WithTimeout(ctx.Context, timeout)
	defer cancel()
	return append([]overview.Problem{}, localWarnings(call)...), nil, err
}

func problemLines(problems []overview.Problem) string {
	var lines strings.Builder
	for _, p := range problems {
		lines.WriteString(ctl.OneLine(p.String()) + "\n")
	}
	return lines.String()
}

// briefProblems is empty if all is well. It never fails, because it comes beside other work.
func briefProblems(ctx *ucli.Context, limit int, timeout time.Duration) string {
	problems, _, err := readProblems(ctx, timeout, 0)
	text := problemLines(problems[:min(len(problems), limit)])
	if len(problems) > limit {
		text += fmt.Sprintf("and %d more\n", len(problems)-limit)
	}
	if err != nil {
		text += ctl.OneLine("cannot read the cluster's problems: "+err.Error()) + "\n"
	}
	if text == "" {
		return ""
	}
	return "Problems (see 'nodectl problems'):\n" + text
}

func (c clusterVerbs) problems(ctx *ucli.Context) error {
	if ctx.Bool("login") {
		_, err := c.Out.WriteString(briefProblems(ctx, briefLines, briefTimeout))
		return err
	}
	problems, starting, err := readProblems(ctx, ctx.Duration("timeout"), ctx.Duration("timeout"))
	if len(starting) > 0 {
		c.note("these nodes have only just started, so not all of their problems are known yet: %s", strings.Join(starting, ", "))
	}
	switch {
	case err != nil && len(problems) == 0:
		return err
	case ctx.String("output") == "json":
		return errors.Join(err, json.NewEncoder(c.Out).Encode(problems))
	case len(problems) == 0 && len(starting) == 0:
		c.note("no problems")
	}
	for _, p := range problems {
		_, _ = fmt.Fprintf(c.Out, "%s\n  next, on %s: %s\n", ctl.OneLine(p.String()), ctl.OneLine(p.Where), ctl.OneLine(p.Next)) // Flush reports the error
	}
	return errors.Join(err, c.Out.Flush())
}

func (c clusterVerbs) notify(ctx *ucli.Context) (err error) {
	change := dashboard.NotificationChange{Test: ctx.Bool("test"), Decline: ctx.Bool("decline")}
	change.Webhook, err = c.urlOption(ctx, "webhook")
	if err != nil {
		return err
	}
	change.Heartbeat, err = c.urlOption(ctx, "heartbeat")
	if err != nil {
		return err
	}
	if ctx.IsSet("template") {
		change.Template = new(ctx.String("template"))
	}
	if ctx.IsSet("delay") {
		change.Delay = new(ctx.Duration("delay"))
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		s, tester, err := dashboard.ConfigureNotifications(call, a.Store, change)
		if err != nil {
			return err
		}
		if tester != "" {
			c.note("%s has sent a test, and it was accepted", tester)
		}
		if s.Declined {
			c.note("alerts are declined, so nobody is told when something fails")
		}
		return ctl.PrintRows(c.Out, ctx, s, [][]string{
			{"webhook", cmp.Or(s.Webhook, "off")},
			{"template", cmp.Or(s.Template, "default")},
			{"delay", s.Delay.String()},
			{"heartbeat", cmp.Or(s.Heartbeat, "off")},
		})
	})
}

// urlOption returns nil if the option is absent, and "" for off.
func (c clusterVerbs) urlOption(ctx *ucli.Context, name string) (*string, error) {
	if !ctx.IsSet(name) {
		return nil, nil
	}
	value := ctx.String(name)
	if value == "-" {
		text, err := io.ReadAll(io.LimitReader(c.In, 64<<10))
		if err != nil {
			return nil, fmt.Errorf("cannot read the URL: %w", err)
		}
		value = strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff"))
	}
	switch value {
	case "": // an unset variable must not silence the cluster
		return nil, cli.Usagef("--%s is empty: give a URL, or off", name)
	case "off":
		value = ""
	}
	return &value, nil
}
