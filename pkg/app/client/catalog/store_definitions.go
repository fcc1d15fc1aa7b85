package catalog

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file writes the definitions of a new revision, and deletes the definitions that no revision uses any more.

// A batch has some of the writes of a transaction.
type batch struct {
	conditions []clientv3.Cmp
	writes     []clientv3.Op
	size       int
}

// storeDefinitions writes what Read has made, BEFORE the revision that refers to it. One transaction may not hold it all. If it is
// little, it is returned instead, for the transaction of the revision.
// It fails with ErrStale if the group has got another salt than the definitions' IDs were made with.
func (w Writer) storeDefinitions(ctx context.Context, c *Catalog, d Draft) (rest batch, err error) {
	const fewWrites, fewBytes = 40, 128 << 10
	p := c.definitions(d.Group)
	if !project.IsManifest(d.Text) || len(p.fresh) == 0 {
		return rest, nil
	}
	if err := w.uploadImages(ctx, c, d); err != nil {
		return rest, err
	}
	saltKey := string(keys.Definition(d.Group, saltID))
	if c.store.values[saltKey] == nil {
		_, err := keys.Commit(ctx, w.Store, []clientv3.Cmp{keys.Unchanged(saltKey, 0)}, clientv3.OpPut(saltKey, string(p.salt)))
		if err != nil {
			return rest, fmt.Errorf("cannot store group %s: %w", d.Group, err)
		}
	}
	hasSalt := []clientv3.Cmp{clientv3.Compare(clientv3.Value(saltKey), "=", string(p.salt))}
	batches := p.batches(c.lastingDefinitions(ctx, d.Group))
	if first := batches[0]; len(batches) == 1 && len(first.writes) <= fewWrites && first.size <= fewBytes {
		first.conditions = hasSalt
		return first, nil
	}
	for _, b := range batches {
		if err := w.commit(ctx, "store group "+d.Group, hasSalt, b.writes...); err != nil {
			return rest, err
		}
	}
	return rest, nil
}

// lastingDefinitions returns the IDs of the definitions that need no write: they were read from the store, and the latest revision keeps
// sweepDefinitions from them.
func (c *Catalog) lastingDefinitions(ctx context.Context, group string) []string {
	m, _ := c.Manifest(ctx, group, c.Groups[group].Latest()) // without it, all are written
	ids := append(definitionIDs(m.Services), m.Source)
	return slices.DeleteFunc(ids, func(id string) bool { return c.store.values[string(keys.Definition(group, id))] == nil })
}

// batches divides the writes of the fresh definitions, so that none is larger than the largest definition may be.
func (p *definitions) batches(except []string) (all []batch) {
	var b batch
	for id, packed := range p.fresh {
		if slices.Contains(except, id) {
			continue
		}
		if b.size+len(packed) > project.MaxDefinitionBytes || len(b.writes) == maxOps {
			all = append(all, b)
			b = batch{}
		}
		b.writes = append(b.writes, clientv3.OpPut(string(keys.Definition(p.group, id)), string(packed)))
		b.size += len(packed)
	}
	return append(all, b)
}

// sweepDefinitions deletes the stored definitions that no revision uses. A definition that has been written again since they were
// listed may belong to another operator's Set.
func (w Writer) sweepDefinitions(ctx context.Context, c *Catalog, name string, kept []rollout.Revision, stored []*mvccpb.KeyValue) error {
	if len(stored) == 0 {
		return nil
	}
	used := []string{string(keys.Definition(name, saltID))}
	for _, r := range kept {
		m, err := c.Manifest(ctx, name, r)
		if err != nil {
			return err
		}
		used = append(used, string(keys.Definition(name, m.Source)))
		for _, e := range m.Services {
			used = append(used, string(keys.Definition(name, e.DefinitionID)))
		}
	}
	unused := slices.DeleteFunc(stored, func(kv *mvccpb.KeyValue) bool { return slices.Contains(used, string(kv.Key)) })
	for some := range slices.Chunk(unused, maxOps) {
		var conditions []clientv3.Cmp
		var deletions []clientv3.Op
		for _, kv := range some {
			conditions = append(conditions, keys.Unchanged(string(kv.Key), kv.ModRevision))
			deletions = append(deletions, clientv3.OpDelete(string(kv.Key)))
		}
		if _, err := keys.Commit(ctx, w.Store, conditions, deletions...); err != nil {
			return err
		}
	}
	return nil
}
