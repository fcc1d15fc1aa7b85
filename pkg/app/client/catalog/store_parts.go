package catalog

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file writes the parts of a new revision, and deletes the parts that no revision uses any more.

// storeParts writes what Read has made, BEFORE the revision that refers to it. One transaction may not hold it all.
// It fails with ErrStale if the group has got another salt than the parts' IDs were made with.
func (w Writer) storeParts(ctx context.Context, c *Catalog, d Draft) error {
	p := c.parts(d.Group)
	if !project.IsManifest(d.Text) || len(p.fresh) == 0 {
		return nil
	}
	if err := w.uploadImages(ctx, c, d.Group); err != nil {
		return err
	}
	saltKey := keys.Part(d.Group, saltID)
	if c.store.values[saltKey] == nil {
		_, err := keys.Commit(ctx, w.Store, []clientv3.Cmp{keys.Unchanged(saltKey, 0)}, clientv3.OpPut(saltKey, string(p.salt)))
		if err != nil {
			return fmt.Errorf("cannot store group %s: %w", d.Group, err)
		}
	}
	hasSalt := clientv3.Compare(clientv3.Value(saltKey), "=", string(p.salt))
	for _, writes := range p.transactions() {
		reply, err := keys.Commit(ctx, w.Store, []clientv3.Cmp{hasSalt}, writes...)
		if err != nil {
			return fmt.Errorf("cannot store group %s: %w", d.Group, err)
		}
		if !reply.Succeeded {
			return ErrStale
		}
	}
	return nil
}

// transactions divides the writes of the fresh parts, so that none is larger than the largest part may be.
func (p *parts) transactions() (all [][]clientv3.Op) {
	var writes []clientv3.Op
	size := 0
	for id, packed := range p.fresh {
		if size+len(packed) > project.MaxPart || len(writes) == maxOps {
			all = append(all, writes)
			writes, size = nil, 0
		}
		writes = append(writes, clientv3.OpPut(keys.Part(p.group, id), string(packed)))
		size += len(packed)
	}
	return append(all, writes)
}

// sweepParts deletes the stored parts that no revision uses. A part that has been written again since they were
// listed may belong to another operator's Set.
func (w Writer) sweepParts(ctx context.Context, c *Catalog, name string, kept []rollout.Revision, stored []*mvccpb.KeyValue) error {
	if len(stored) == 0 {
		return nil
	}
	used := []string{keys.Part(name, saltID)}
	for _, r := range kept {
		m, err := c.Manifest(ctx, name, r)
		if err != nil {
			return err
		}
		used = append(used, keys.Part(name, m.Source))
		for _, e := range m.Services {
			used = append(used, keys.Part(name, e.Part))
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
