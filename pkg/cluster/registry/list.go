package registry

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The records of the nodes, and the statuses of those that are up, by name.
const (
	Nodes keyspace.Map[Node]   = layout.Nodes
	Live  keyspace.Map[Status] = layout.Live
)

// List returns all nodes, sorted by name, and the revision that it read. With
// clientv3.WithSerializable it works without quorum.
func List(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) ([]Entry, int64, error) {
	options = append([]clientv3.OpOption{clientv3.WithPrefix()}, options...)
	reply, err := store.Txn(ctx).Then(clientv3.OpGet(layout.Nodes, options...), clientv3.OpGet(layout.Live, options...)).Commit()
	if err != nil {
		return nil, 0, fmt.Errorf("cannot list the nodes: %w", err)
	}
	live := map[string]*Status{}
	for _, kv := range reply.Responses[1].GetResponseRange().Kvs {
		status := &Status{}
		if json.Unmarshal(kv.Value, status) != nil { // one node must not hide the others
			status = Unreadable()
		}
		live[strings.TrimPrefix(string(kv.Key), layout.Live)] = status
	}
	entries := []Entry{}
	for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
		var n Node
		if err := json.Unmarshal(kv.Value, &n); err != nil {
			return nil, 0, fmt.Errorf("cannot decode %s: %w", kv.Key, err)
		}
		entries = append(entries, Entry{Node: n, Status: live[n.Name]})
	}
	return entries, reply.Header.Revision, nil
}

// UnknownError is the name of a node that is not in the cluster.
type UnknownError string

func (e UnknownError) Error() string {
	return fmt.Sprintf("no node is named %q; 'nodectl nodes' lists them", string(e))
}

// Get returns a node and the revision of its last change, or an UnknownError.
func Get(ctx context.Context, store clientv3.KV, name string, options ...clientv3.OpOption) (Node, int64, error) {
	var n Node
	reply, err := store.Get(ctx, layout.Nodes+name, options...)
	if err != nil {
		return n, 0, fmt.Errorf("cannot read node %s: %w", name, err)
	}
	if len(reply.Kvs) == 0 {
		return n, 0, UnknownError(name)
	}
	if err := json.Unmarshal(reply.Kvs[0].Value, &n); err != nil {
		return n, 0, fmt.Errorf("cannot decode node %s: %w", name, err)
	}
	return n, reply.Kvs[0].ModRevision, nil
}

// Change edits a node's record by compare-and-swap. It needs the operator role.
func Change(ctx context.Context, store clientv3.KV, name string, edit func(*Node) error) (Node, error) {
	for {
		n, revision, err := Get(ctx, store, name)
		if err != nil {
			return n, err
		}
		if err := edit(&n); err != nil {
			return n, err
		}
		value, err := json.Marshal(n)
		if err != nil {
			return n, err
		}
		key := layout.Nodes + name
		reply, err := store.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(clientv3.OpPut(key, string(value))).Commit()
		if err != nil {
			return n, fmt.Errorf("cannot change node %s: %w", name, err)
		}
		if reply.Succeeded {
			return n, nil
		}
	}
}

// Unreadable stands for a status that cannot be decoded. Its finding hides all others, so nothing counts as resolved.
func Unreadable() *Status {
	const topic = "its status is unreadable"
	return &Status{Problems: []string{topic}, Findings: []finding.Finding{{Kind: topic, Hides: []finding.Scope{{}}}}}
}
