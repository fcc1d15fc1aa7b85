package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (c clusterVerbs) eventsCommand() *ucli.Command {
	return &ucli.Command{
		Name: "events", Usage: "Show who has changed what in the cluster",
		Description: "nodectl events\nnodectl events --author dana --since 7d\nnodectl events --target shop --follow -o json",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "author", Usage: "only the events of `NAME`, or of a role such as deployer"},
			&ucli.StringFlag{Name: "verb", Usage: "only the events with `VERB`, such as deploy or secret"},
			&ucli.StringFlag{Name: "target", Usage: "only the events about `TARGET`, such as shop, node/web1 or secret"},
			&ucli.StringFlag{Name: "result", Usage: "only the events with `RESULT`: ok, started or failed"},
			&ucli.StringFlag{Name: "since", Usage: "only the events since `TIME`, such as 2026-05-01T12:00:00Z, or of the last 7d", DefaultText: "no limit"},
			&ucli.IntFlag{Name: "limit", Aliases: []string{"n"}, Value: 50, DefaultText: "50; all with --since", Usage: fmt.Sprint("the newest `NUMBER` of events that match, up to ", events.Limit)},
			&ucli.BoolFlag{Name: "follow", Aliases: []string{"f"}, Usage: "keep printing events as they happen; in JSON, each is one line"},
			ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(10 * time.Second),
		},
		Action: c.events,
	}
}

// An eventQuery is what the options select.
type eventQuery struct {
	events.Filter
	limit int
}

func readEventQuery(ctx *ucli.Context, now time.Time) (q eventQuery, err error) {
	for _, name := range []string{"author", "verb", "target", "result"} {
		if ctx.IsSet(name) && ctx.String(name) == "" { // as from a variable that is not set
			return q, cli.Usagef("--%s needs a value", name)
		}
	}
	q.Filter = events.Filter{Author: ctx.String("author"), Verb: ctx.String("verb"), Target: ctx.String("target"), Result: events.Result(ctx.String("result"))}
	if !slices.Contains([]events.Result{"", events.OK, events.Started, events.Failed}, q.Result) {
		return q, cli.Usagef("unknown result %.40q: use ok, started or failed", q.Result)
	}
	q.limit = ctx.Int("limit")
	if q.limit < 0 || q.limit > events.Limit {
		return q, cli.Usagef("--limit must be from 0 to %d", events.Limit)
	}
	if !ctx.IsSet("since") {
		return q, nil
	}
	if !ctx.IsSet("limit") {
		q.limit = events.Limit
	}
	q.Since, err = ctl.ParseSince(ctx.String("since"), now)
	return q, err
}

func (q eventQuery) matching(all []events.Event) []events.Event {
	return slices.DeleteFunc(all, func(e events.Event) bool { return !q.Matches(e) })
}

func (q eventQuery) hasUnknownVerb(all []events.Event) bool {
	return q.Verb != "" && !slices.ContainsFunc(all, events.Filter{Verb: q.Verb}.Matches)
}

func (c clusterVerbs) events(ctx *ucli.Context) error {
	q, err := readEventQuery(ctx, time.Now())
	if err != nil {
		return err
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		all, revision, stale := listEvents(ctx, store)
		if local.NoQuorum(stale) { // one replica's copy is better than nothing
			all, revision, _ = listEvents(ctx, store, keyspace.Stale())
		}
		if all == nil {
			return ctl.ExplainStore(ctx, stale)
		}
		if q.hasUnknownVerb(all) {
			c.note("no event has the verb %q", q.Verb)
		}
		found := q.matching(all)
		table := newEventTable(ctx.Bool("follow"), term.IsTerminal(int(os.Stdout.Fd())))
		if err := c.printEvents(ctx, table, found[max(0, len(found)-q.limit):]); err != nil {
			return err
		}
		if ctx.Bool("follow") {
			return c.followEvents(ctx, store, q, table, revision)
		}
		return ctl.ExplainStore(ctx, stale)
	})
}

func listEvents(ctx *ucli.Context, store *clientv3.Client, options ...clientv3.OpOption) ([]events.Event, int64, error) {
	call, cancel := context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
	defer cancel()
	return events.List(call, store, options...)
}

// followEvents outlasts a lost quorum, and then prints what it has missed.
func (c clusterVerbs) followEvents(ctx *ucli.Context, store *clientv3.Client, q eventQuery, table *eventTable, revision int64) error {
	hasWarned := false
	for ctx.Err() == nil {
		fresh, now, err := listEvents(ctx, store, events.After(revision))
		if local.NoQuorum(err) {
			if !hasWarned {
				c.note("%s: %v", c.Name, ctl.ExplainStore(ctx, err))
			}
			hasWarned = true
			clock.Sleep(ctx.Context, time.Second)
			continue
		}
		if err != nil {
			return ctl.ExplainStore(ctx, err)
		}
		if now < revision {
			return errors.New("the store was restored to an earlier state; run the command again")
		}
		hasWarned, revision = false, now
		if err := c.printEvents(ctx, table, q.matching(fresh)); err != nil {
			return err
		}
		if err := mirror.AwaitBelow(ctx.Context, store, revision, layout.Events); err != nil {
			clock.Sleep(ctx.Context, time.Second) // the next read says what is wrong
		}
	}
	return ctx.Err()
}

func (c clusterVerbs) printEvents(ctx *ucli.Context, table *eventTable, some []events.Event) error {
	encoder := json.NewEncoder(c.Out)
	switch {
	case ctx.String("output") != "json":
		_, _ = c.Out.WriteString(table.add(some, time.Local)) // Flush reports the error
	case ctx.Bool("follow"):
		for _, e := range some {
			_ = encoder.Encode(e) // likewise
		}
	default:
		_ = encoder.Encode(some) // likewise
	}
	return c.Out.Flush()
}
