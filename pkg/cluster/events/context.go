package events

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// A cause is what a context says about the writes that are made under it.
type cause struct {
	event   Event
	isQuiet bool
	command *command // nil in a daemon
}

type causeKey struct{}

func causeOf(ctx context.Context) cause {
	c, _ := ctx.Value(causeKey{}).(cause) // the zero value says nothing
	return c
}

// With describes the writes under the returned context. Each field that is set replaces what ctx has, but Detail is added to that.
// With a Target, EVERY transaction that writes has the event, whatever its keys.
func With(ctx context.Context, e Event) context.Context {
	c := causeOf(ctx)
	c.event = Event{
		Author: cmp.Or(e.Author, c.event.Author),
		Role:   cmp.Or(e.Role, c.event.Role),
		Verb:   cmp.Or(e.Verb, c.event.Verb),
		Target: cmp.Or(e.Target, c.event.Target),
		Result: cmp.Or(e.Result, c.event.Result),
		Detail: joined(c.event.Detail, e.Detail),
	}
	return context.WithValue(ctx, causeKey{}, c)
}

// Quiet is for a write that changes nothing which an operator has chosen, although its key may.
func Quiet(ctx context.Context) context.Context {
	c := causeOf(ctx)
	c.isQuiet = true
	return context.WithValue(ctx, causeKey{}, c)
}

// VerbOf returns the verb that the events under ctx get, or "".
func VerbOf(ctx context.Context) string { return causeOf(ctx).event.Verb }

// RoleOf returns the role that the events under ctx get instead of the certificate's, or "".
func RoleOf(ctx context.Context) Role { return causeOf(ctx).event.Role }

// Record stores an event that goes with no change of the store. It needs a Target.
func Record(ctx context.Context, store clientv3.KV, e Event) error {
	if err := keyspace.Commit(With(ctx, e), store, nil); err != nil {
		return fmt.Errorf("cannot record the event: %w", err)
	}
	return nil
}

// A command remembers the events of one run of a program.
type command struct {
	arguments string
	login     string

	mu      sync.Mutex
	last    []Event // of its latest change, without their time
	targets []string
}

// ForCommand describes the writes of a command. arguments end each Detail. login is the account that has used sudo, or "".
// A command also gets an event for a key that the table of subjects does not know.
func ForCommand(ctx context.Context, verb, arguments, login string) context.Context {
	c := cause{event: Event{Verb: verb}, command: &command{arguments: arguments, login: login}}
	return context.WithValue(ctx, causeKey{}, c)
}

// repeats reports whether events are only a further step of the command's latest change.
func (c *command) repeats(all []Event) bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Equal(c.last, all)
}

func (c *command) remember(all []Event) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = all
	for _, e := range all {
		c.targets = lists.AppendNew(c.targets, e.Target)
	}
}

// TakeFailure returns the event for a command that has failed. It reports false if the command has changed nothing since the last call.
func TakeFailure(ctx context.Context) (Event, bool) {
	c := causeOf(ctx).command
	if c == nil {
		return Event{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	targets := c.targets
	c.targets = nil
	if len(targets) == 1 {
		return Event{Target: targets[0], Result: Failed}, true
	}
	return Event{Target: "cluster", Result: Failed}, len(targets) > 0
}
