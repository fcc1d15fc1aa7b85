package registry

import (
	"context"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
)

// nodesAtOnce leaves space in a transaction for two conditions and an event for each node.
const nodesAtOnce = 60

// ChangeAll is Change for several nodes, with one transaction for each 60 of them. It writes no record that edit leaves as it is.
func ChangeAll(ctx context.Context, store clientv3.KV, names []string, edit func(*Node) error) error {
	for done := 0; done < len(names); done += nodesAtOnce {
		err := keyspace.Retry(func() error { return tryChanging(ctx, store, names[done:min(done+nodesAtOnce, len(names))], edit) })
		if err != nil && done > 0 {
			return fmt.Errorf("only the first %d of %d nodes are changed: %w", done, len(names), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tryChanging fails with keyspace.ErrConflict if one of the nodes has changed meanwhile.
func tryChanging(ctx context.Context, store clientv3.KV, names []string, edit func(*Node) error) error {
	entries, revision, err := List(ctx, store)
	if err != nil {
		return err
	}
	var conditions []keyspace.Condition
	var writes []keyspace.Write
	for _, name := range names {
		at := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == name })
		if at < 0 {
			return UnknownError(name)
		}
		n, key := entries[at].Node, Nodes.At(name)
		before := key.Encode(n)
		if err := edit(&n); err != nil {
			return fmt.Errorf("node %s: %w", name, err)
		}
		if key.Encode(n) != before {
			conditions = append(conditions, key.Present(), key.NotAfter(revision))
			writes = append(writes, key.Put(n))
		}
	}
	if err := keyspace.Commit(ctx, store, conditions, writes...); err != nil {
		return fmt.Errorf("cannot change the nodes: %w", err)
	}
	return nil
}
