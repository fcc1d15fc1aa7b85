package events

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	batch       = 100 // operations in a transaction
	callTimeout = 15 * time.Second
	// gathering bounds the rounds of a Keeper in a burst of events.
	gathering = 100 * time.Millisecond
)

// A Keeper looks after the list. One runs on each replica, and they need no coordination.
type Keeper struct {
	Store *clientv3.Client // with the role operator
	Log   *logrus.Entry
	// File has the revision up to which the journal has the events.
	File string
	// Await is mirror.AwaitBelow, whose tests import this package.
	Await func(ctx context.Context, store *clientv3.Client, revision int64, prefixes ...string) error
}

// Run runs until ctx ends.
func (k Keeper) Run(ctx context.Context) {
	logged, _ := jsonfile.ReadOptional[int64](k.File) // without it, the journal gets some events twice
	for delay := time.Duration(0); clock.Sleep(ctx, delay); {
		delay = gathering
		err := k.round(ctx, &logged)
		if err == nil {
			err = k.Await(ctx, k.Store, logged, layout.Events, layout.EventInbox)
		}
		if err != nil {
			k.Log.WithError(err).Debug("not keeping the events")
			delay = time.Second
		}
	}
}

// round reads the list FIRST, so that a watch from that revision sees its own writes and what it has left for the next round.
func (k Keeper) round(ctx context.Context, logged *int64) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	fresh, revision, err := List(ctx, k.Store, After(*logged))
	if err != nil {
		return err
	}
	if revision < *logged { // a restore has taken the store back, and the journal may lack any of its events
		*logged = 0
		return k.round(ctx, logged)
	}
	for _, e := range fresh {
		k.log(e)
	}
	*logged = revision
	if len(fresh) > 0 {
		_ = jsonfile.Write(k.File, revision, 0o600) // a full disk must not end the limit
	}
	if err := k.trim(ctx); err != nil {
		return err
	}
	return k.emptyInbox(ctx)
}

func (k Keeper) log(e Event) {
	if e.Restored > 0 {
		return
	}
	fields := logrus.Fields{"revision": e.Revision, "at": e.Time.Format(time.RFC3339), "author": e.Author, "role": e.Role, "verb": e.Verb, "target": e.Target, "result": e.Result}
	if e.Detail != "" {
		fields["detail"] = e.Detail
	}
	if e.Node != "" {
		fields["node"] = e.Node
	}
	k.Log.WithFields(fields).Info("event")
}

// emptyInbox moves the nodes' reports to where no node can change them.
func (k Keeper) emptyInbox(ctx context.Context) error {
	oldest := clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortAscend)
	reply, err := k.Store.Get(ctx, layout.EventInbox, clientv3.WithPrefix(), oldest, clientv3.WithLimit(batch))
	if err != nil {
		return fmt.Errorf("cannot read the events of the nodes: %w", err)
	}
	for _, kv := range reply.Kvs { // each gets its own revision, which keeps their order
		ops := []clientv3.Op{clientv3.OpDelete(string(kv.Key))}
		if e, id, isValid := admit(string(kv.Key), kv.Value); isValid {
			isNew := clientv3.Compare(clientv3.Version(e.key(id)), "=", 0)
			ops = append(ops, clientv3.OpTxn([]clientv3.Cmp{isNew}, []clientv3.Op{clientv3.OpPut(e.key(id), string(e.encode()))}, nil))
		}
		isWaiting := clientv3.Compare(clientv3.ModRevision(string(kv.Key)), "=", kv.ModRevision)
		if _, err := k.Store.Txn(ctx).If(isWaiting).Then(ops...).Commit(); err != nil {
			return fmt.Errorf("cannot move the event of a node: %w", err)
		}
	}
	return nil
}

// NodeVerbs returns the verbs for which a node may name its caller as the author.
func NodeVerbs() []string {
	return []string{"exec", "run", "cp", "forward", "restart", "reboot", "boot", "upgrade", "repair", "open", "salvage", "delete-leftovers", "docker"}
}

// admit takes a key of the inbox, whose node the store has verified. Whoever is root on that node may have written the value.
func admit(key string, value []byte) (e Event, id string, isValid bool) {
	parts := strings.Split(strings.TrimPrefix(key, layout.EventInbox), "/")
	e, isEvent := decode(value)
	if !isEvent || len(parts) != 3 || len(parts[0]) != idLength {
		return Event{}, "", false
	}
	e.Node, e.Restored = parts[1], 0
	isOwn := e.Role == Node && strings.HasSuffix(e.Author, "@"+e.Node)
	if !isOwn && !slices.Contains(NodeVerbs(), e.Verb) {
		e.Author, e.Role = e.Node, Node
	}
	return e, parts[0], true
}

// trim deletes a few more than it must, so that it reads all keys rarely.
func (k Keeper) trim(ctx context.Context) error {
	reply, err := k.Store.Get(ctx, layout.Events, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil || reply.Count <= Limit {
		return err
	}
	reply, err = k.Store.Get(ctx, layout.Events, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return err
	}
	keys := surplus(reply.Kvs, min(len(reply.Kvs)-Limit+batch/2, batch))
	deletions := lists.Map(keys, func(key string) clientv3.Op { return clientv3.OpDelete(key) })
	if _, err := k.Store.Txn(ctx).Then(deletions...).Commit(); err != nil {
		return fmt.Errorf("cannot delete old events: %w", err)
	}
	return nil
}
