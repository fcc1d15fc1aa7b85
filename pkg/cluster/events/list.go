package events

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// List returns the events, oldest first, and the revision that it has read. It skips a value that is no event.
func List(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) ([]Event, int64, error) {
	reply, err := store.Get(ctx, layout.Events, append([]clientv3.OpOption{clientv3.WithPrefix()}, options...)...)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read the events: %w", err)
	}
	all := []Event{}
	for _, kv := range reply.Kvs {
		e, isEvent := decode(kv.Value)
		if isEvent {
			e.Revision = kv.CreateRevision
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, func(a, b Event) int {
		return cmp.Or(cmp.Compare(a.position(), b.position()), cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.Target, b.Target))
	})
	return all, reply.Header.Revision, nil
}

func (e Event) position() int { return cmp.Or(e.Restored, math.MaxInt) }

// After is the option of List for the events that are newer than a revision.
func After(revision int64) clientv3.OpOption { return clientv3.WithMinCreateRev(revision + 1) }

// Latest is List for the last few.
func Latest(ctx context.Context, store clientv3.KV, count int, options ...clientv3.OpOption) ([]Event, error) {
	newest := []clientv3.OpOption{clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend), clientv3.WithLimit(int64(count))}
	all, _, err := List(ctx, store, append(newest, options...)...)
	if slices.ContainsFunc(all, func(e Event) bool { return e.Restored > 0 }) { // their revisions do not give their order
		all, _, err = List(ctx, store, options...)
	}
	return all[max(0, len(all)-count):], err
}

// A Filter selects the events that match each of its fields that is set.
type Filter struct {
	Author string // also matches LOGIN in LOGIN@NODE, a role, and each part of "commit ID (ADDRESS, ADDRESS)"
	Verb   string // also matches one word of a verb
	Target string // KIND/NAME, KIND or NAME; NAME also matches the node that has reported the event
	Result Result
	Since  time.Time
}

// Matches reports whether the filter selects an event.
func (f Filter) Matches(e Event) bool {
	isOneOf := func(wanted string, values ...string) bool { return wanted == "" || slices.Contains(values, wanted) }
	parts := strings.Split(e.Target, "/")
	parent := strings.Join(parts[:min(2, len(parts))], "/") // group/shop, for its service group/shop/web
	hasAuthor := isOneOf(f.Author, append(namesOf(e.Author), e.Author, string(e.Role))...)
	hasVerb := isOneOf(f.Verb, append(strings.Fields(e.Verb), e.Verb)...)
	hasTarget := isOneOf(f.Target, append(parts, e.Target, parent, strings.Join(parts[1:], "/"), e.Node, "node/"+e.Node)...)
	hasResult := isOneOf(string(f.Result), string(e.Result))
	return hasAuthor && hasVerb && hasTarget && hasResult && !e.Time.Before(f.Since)
}

// namesOf returns the shorter names that select an author.
func namesOf(author string) (names []string) {
	people := []string{author}
	if rest, isCommit := strings.CutPrefix(author, "commit "); isCommit {
		id, addresses, _ := strings.Cut(rest, " (")
		names = []string{"commit", id, "commit " + id}
		people = strings.Split(strings.TrimSuffix(addresses, ")"), ", ")
	}
	for _, person := range people {
		login, _, _ := strings.Cut(person, "@")
		names = append(names, person, login)
	}
	return names
}

// Restore stores the events of a saved cluster, in their order and before all others. It may be repeated.
func Restore(ctx context.Context, store clientv3.KV, saved []Event) error {
	var writes []clientv3.Op
	for i, e := range saved[max(0, len(saved)-Limit):] {
		e.Restored = i + 1
		writes = append(writes, clientv3.OpPut(e.key(fmt.Sprintf("%0*d", idLength, e.Restored)), string(e.encode())))
	}
	for some := range slices.Chunk(writes, batch) {
		if err := keyspace.Commit(ctx, store, nil, some...); err != nil {
			return fmt.Errorf("cannot restore the events: %w", err)
		}
	}
	return nil
}
