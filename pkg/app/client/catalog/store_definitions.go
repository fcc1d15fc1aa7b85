package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file writes the definitions of a new revision, and deletes the definitions that no revision uses any more.

// A batch has some of the writes of a transaction.
type batch struct {
	conditions []keyspace.Condition
	writes     []keyspace.Write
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
	saltKey := keys.Definition(d.Group, saltID)
	if c.store.values[saltKey] == nil {
		if err := saltKey.Create(ctx, w.Store, p.salt); err != nil {
			return rest, fmt.Errorf("cannot store group %s: %w", d.Group, err)
		}
	}
	hasSalt := []keyspace.Condition{saltKey.Has(p.salt)}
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
	return slices.DeleteFunc(ids, func(id string) bool { return c.store.values[keys.Definition(group, id)] == nil })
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
		b.writes = append(b.writes, keys.Definition(p.group, id).Put(packed))
		b.size += len(packed)
	}
	return append(all, b)
}

// sweepDefinitions deletes the stored definitions that no revision uses. A definition that has been written again since they were
// listed may belong to another operator's Set.
func (w Writer) sweepDefinitions(ctx context.Context, c *Catalog, name string, kept []rollout.Revision, stored []keyspace.Entry[[]byte]) error {
	if len(stored) == 0 {
		return nil
	}
	used := []string{saltID}
	for _, r := range kept {
		m, err := c.Manifest(ctx, name, r)
		if err != nil {
			return err
		}
		used = slices.Concat(used, []string{m.Source}, definitionIDs(m.Services))
	}
	unused := slices.DeleteFunc(stored, func(e keyspace.Entry[[]byte]) bool { return slices.Contains(used, e.Name) })
	for some := range slices.Chunk(unused, maxOps) {
		var conditions []keyspace.Condition
		var deletions []keyspace.Write
		for _, e := range some {
			key := keys.Definition(name, e.Name)
			conditions, deletions = append(conditions, key.Unchanged(e.Revision)), append(deletions, key.Delete())
		}
		if err := keyspace.Commit(ctx, w.Store, conditions, deletions...); err != nil && !errors.Is(err, keyspace.ErrConflict) {
			return err
		}
	}
	return nil
}
