package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/app/client/fanout"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/date"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/service"
)

const (
	// MaxLogLines is the most that a node sends, except of a project.
	MaxLogLines = 10_000
	// AllLogLines is the value of --lines for whole logs.
	AllLogLines = math.MaxInt32
)

// LogsFlags are the options that LogsQuery reads.
func LogsFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringSliceFlag{Name: "unit", Aliases: []string{"u"}, Usage: "only the messages of `UNIT`; may be repeated"},
		&ucli.StringFlag{Name: "container", Aliases: []string{"c"}, Usage: "the logs of the container, Quadlet file or Compose service `NAME` instead of the journal"},
		&ucli.IntFlag{Name: "lines", Aliases: []string{"n", "tail"}, Value: 100, DefaultText: "100; 10000 with --since", Usage: "the newest `NUMBER` of messages of each node, up to 10000"},
		&ucli.StringFlag{Name: "since", Usage: "only the messages since `TIME`, such as 2026-05-01T12:00:00Z, or of the last 10m", DefaultText: "no limit"},
		&ucli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "keep printing messages as they arrive"},
	}
}

// A LogEntry is a message of `nodectl logs`.
type LogEntry struct {
	Time    time.Time `json:"time"`
	Node    string    `json:"node"`
	Source  string    `json:"source"`
	Message string    `json:"message"`
}

// parseSince reads a duration before now, or a time as date(1) does.
func parseSince(text string, now time.Time) (time.Time, error) {
	if ago, err := span.WithDays(text); err == nil {
		if ago <= 0 {
			return time.Time{}, cli.Usagef("--since must be greater than 0")
		}
		return now.Add(-ago), nil
	}
	since, err := date.Parse(text, now)
	lacksUnit := strings.Trim(text, "0123456789 ") == "" // date would take it for a time of the day
	if err != nil || lacksUnit {
		return time.Time{}, cli.Usagef("invalid --since %.40q: use a duration such as 10m, or a time such as 2026-05-01T12:00:00Z", text)
	}
	if since.After(now) {
		return time.Time{}, cli.Usagef("--since is in the future: %s", since.Format(time.RFC3339))
	}
	return since, nil
}

// ProjectLogsQuery is LogsQuery for the containers of a project, of which a node sends any number of lines.
func ProjectLogsQuery(ctx *ucli.Context, now time.Time, project string, services []string) (url.Values, error) {
	query, err := logsQuery(ctx, now, AllLogLines)
	if err != nil {
		return nil, err
	}
	query["project"], query["service"] = []string{project}, services
	return query, nil
}

// LogsQuery checks the options, and returns the query for the nodes' route /v1/logs.
func LogsQuery(ctx *ucli.Context, now time.Time) (url.Values, error) {
	return logsQuery(ctx, now, MaxLogLines)
}

func logsQuery(ctx *ucli.Context, now time.Time, most int) (url.Values, error) {
	if err := cmp.Or(WantOperands(ctx, 0, 0), Exclusive(ctx, "container", "unit")); err != nil {
		return nil, err
	}
	query := url.Values{"follow": {strconv.FormatBool(ctx.Bool("follow"))}}
	for _, unit := range ctx.StringSlice("unit") {
		if err := service.CheckUnit(unit); err != nil {
			return nil, cli.Usagef("%w", err)
		}
		query.Add("unit", unit)
	}
	lines := ctx.Int("lines")
	switch {
	case lines < 0 || lines > most:
		return nil, cli.Usagef("--lines must be from 0 to %d", most)
	case ctx.IsSet("container") && ctx.String("container") == "":
		return nil, cli.Usagef("--container needs a name")
	case ctx.IsSet("since") && !ctx.IsSet("lines"):
		lines = most
	}
	query.Set("lines", strconv.Itoa(min(lines, MaxLogLines)))
	if most > MaxLogLines { // release 0.8.0 reads only the first value
		query.Add("lines", strconv.Itoa(lines))
	}
	if ctx.IsSet("since") {
		since, err := parseSince(ctx.String("since"), now)
		if err != nil {
			return nil, err
		}
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	if ctx.IsSet("container") {
		query.Set("container", ctx.String("container"))
	}
	return query, nil
}

// PrintLogs asks the nodes that the options choose for the logs of a query, and prints them merged by time.
func PrintLogs(c *cli.Call, ctx *ucli.Context, query url.Values) error {
	_, nodes, err := Targets(ctx, "")
	if err != nil {
		return err
	}
	return PrintLogsOf(c, ctx, nodes, query)
}

// PrintLogsOf is PrintLogs for some nodes.
func PrintLogsOf(c *cli.Call, ctx *ucli.Context, nodes []registry.Node, query url.Values) error {
	access, err := OperatorAccess(ctx)
	if err != nil {
		return err
	}
	request := fanout.Request{Access: access, Path: "/v1/logs?" + query.Encode(), Timeout: ctx.Duration("timeout"), Follow: ctx.Bool("follow")}
	request.IsLong = len(query["lines"]) > 1
	if request.Follow && len(nodes) > fanout.MaxFollowed {
		return fmt.Errorf("cannot follow %d nodes: choose up to %d with --selector or --node", len(nodes), fanout.MaxFollowed)
	}

	call, cancel := context.WithCancelCause(ctx.Context)
	defer cancel(nil)
	var entries []LogEntry
	counts := map[string]int{}
	ends := Tally{Call: c}
	fanout.Run(call, request, nodes, fanout.Handler[LogEntry]{
		Object: func(node string, e LogEntry) {
			e.Node = node
			if !request.Follow {
				entries = append(entries, e)
				if !strings.HasSuffix(e.Source, ")") { // the limit is not for a container that is "(removed)" or "(reverted)"
					counts[node]++
				}
			} else if err := printEntries(c, ctx, e); err != nil {
				cancel(err)
			}
		},
		End: func(node string, err error) {
			if call.Err() == nil {
				ends.End(node, err)
			}
			if counts[node] == MaxLogLines && !ctx.IsSet("lines") && !request.IsLong {
				_, _ = fmt.Fprintf(c.Err, "%s: %s: only the newest %d messages are shown\n", c.Name, node, MaxLogLines) // only a note
			}
		},
	})
	if call.Err() != nil {
		return context.Cause(call)
	}
	slices.SortStableFunc(entries, func(a, b LogEntry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Node, b.Node)) })
	if err := printEntries(c, ctx, entries...); err != nil {
		return err
	}
	if ends.NotFound == len(nodes) {
		return fmt.Errorf("none of the nodes has a container named %q; 'nodectl ps --all' lists them", ctx.String("container"))
	}
	return ends.Err()
}

// printEntries starts every line with its node, so that a message cannot pose as another node's.
func printEntries(c *cli.Call, ctx *ucli.Context, entries ...LogEntry) error {
	asJSON := ctx.String("output") == "json"
	for _, e := range entries {
		if asJSON {
			_ = json.NewEncoder(c.Out).Encode(e) // Flush reports the error
			continue
		}
		stamp := e.Time.UTC().Format("2006-01-02T15:04:05.000Z")
		for line := range strings.SplitSeq(strings.TrimRight(e.Message, "\n"), "\n") {
			_, _ = fmt.Fprintln(c.Out, stamp, OneLine(e.Node+" "+e.Source+": "+line)) // the same
		}
	}
	return c.Out.Flush()
}
