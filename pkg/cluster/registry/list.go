package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// The keys of a cluster and, by name, of its nodes.
const (
	FormatKey    keyspace.Key[string]      = layout.FormatKey
	SettingsKey  keyspace.Key[Settings]    = layout.Settings
	TrustKey     keyspace.Key[Trust]       = layout.Trust
	CAKey        keyspace.Key[string]      = layout.CAKeys
	Nodes        keyspace.Map[Node]        = layout.Nodes
	Live         keyspace.Map[Status]      = layout.Live
	LastSeen     keyspace.Map[time.Time]   = layout.LastSeen
	LastVersions keyspace.Map[LastVersion] = layout.LastVersions
	Drains       keyspace.Map[DrainOrder]  = layout.Drains
	Reboots      keyspace.Map[string]      = layout.Reboots
)

// List returns all nodes, sorted by name, and the revision that it read. With
// keyspace.Stale it works without quorum.
func List(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) ([]Entry, int64, error) {
	var nodes []Node
	var statuses []keyspace.Entry[Status]
	revision, err := keyspace.FetchAll(ctx, store, []keyspace.Query{Nodes.To(&nodes), Live.ToEntries(&statuses)}, options...)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot list the nodes: %w", err)
	}
	live := map[string]*Status{}
	for _, e := range statuses {
		live[e.Name] = &e.Value
		if e.IsDamaged { // one node must not hide the others
			live[e.Name] = Unreadable()
		}
	}
	entries := []Entry{}
	for _, n := range nodes {
		entries = append(entries, Entry{Node: n, Status: live[n.Name]})
	}
	return entries, revision, nil
}

// UnknownError is the name of a node that is not in the cluster.
type UnknownError string

func (e UnknownError) Error() string {
	return fmt.Sprintf("no node is named %q; 'nodectl nodes' lists them", string(e))
}

// Get returns a node and the revision of its last change, or an UnknownError.
func Get(ctx context.Context, store clientv3.KV, name string, options ...clientv3.OpOption) (Node, int64, error) {
	e, err := Nodes.At(name).Fetch(ctx, store, options...)
	switch {
	case err != nil:
		err = fmt.Errorf("cannot read node %s: %w", name, err)
	case !e.Exists():
		err = UnknownError(name)
	case e.IsDamaged:
		err = fmt.Errorf("cannot decode node %s: %w", name, keyspace.ErrDamaged)
	}
	return e.Value, e.Revision, err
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
		key := Nodes.At(name)
		err = keyspace.Commit(ctx, store, []keyspace.Condition{key.Unchanged(revision)}, key.Put(n))
		if err == nil {
			return n, nil
		}
		if !errors.Is(err, keyspace.ErrConflict) {
			return n, fmt.Errorf("cannot change node %s: %w", name, err)
		}
	}
}

// Unreadable stands for a status that cannot be decoded. Its finding hides all others, so nothing counts as resolved.
func Unreadable() *Status {
	const topic = "its status is unreadable"
	return &Status{Problems: []string{topic}, Findings: []finding.Finding{{Kind: topic, Hides: []finding.Scope{{}}}}}
}
