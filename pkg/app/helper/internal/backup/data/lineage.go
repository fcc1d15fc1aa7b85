package data

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file keeps two clusters out of each other's way, when one has replaced the other.

// noticeWithin is how long after a boot the cluster may not know yet that it has been replaced.
const noticeWithin = 15 * time.Minute

// readLineage needs no quorum. It returns the zero value for a key that is missing.
func readLineage[T saved.Recovery | time.Time](ctx context.Context, store clientv3.KV, key string) (value T, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	reply, err := store.Get(ctx, key, clientv3.WithSerializable())
	if err == nil && len(reply.Kvs) > 0 {
		err = json.Unmarshal(reply.Kvs[0].Value, &value)
	}
	if err != nil {
		return value, fmt.Errorf("cannot read %s from the store: %w", key, err)
	}
	return value, nil
}

// markStrays marks what the clusters that this one has replaced have saved since. A rehearsal has replaced none.
func (s *session) markStrays(ctx context.Context, all []transfer.Snapshot) (marked []transfer.Snapshot, err error) {
	err = s.withTask(s.local.Group, "", func(t *task) error {
		r, err := readLineage[saved.Recovery](ctx, t.store, layout.Recovery)
		if r.IsRehearsal {
			r.Replaces = slices.DeleteFunc(r.Replaces, func(a saved.Ancestor) bool { return a.ID == r.Cluster })
		}
		marked = saved.Times(r.Replaces).Mark(all)
		return err
	})
	return marked, err
}

// withoutBequest takes the IDs of expired snapshots, and leaves out those that a successor of the cluster may need.
func (b *backup) withoutBequest(ctx context.Context, ids []string) ([]string, error) {
	replaced, err := readLineage[time.Time](ctx, b.task.store, layout.Replaced)
	if err != nil {
		return nil, err
	}
	var system unix.Sysinfo_t
	if err := unix.Sysinfo(&system); err != nil {
		return nil, fmt.Errorf("cannot read the uptime: %w", err)
	}
	kept := bequest(b.owner, b.earlier, replaced, time.Now(), time.Duration(system.Uptime)*time.Second)
	return slices.DeleteFunc(ids, func(id string) bool {
		return slices.ContainsFunc(kept, func(s transfer.Snapshot) bool { return s.ID == id })
	}), nil
}

// bequest takes the zero time for a cluster that knows of no successor. A server that comes back runs its missed backups
// at once, so the last snapshot before a recent boot stays in any case.
func bequest(o transfer.Owner, all []transfer.Snapshot, replaced, now time.Time, uptime time.Duration) []transfer.Snapshot {
	if !replaced.IsZero() {
		return o.Bequest(all, replaced)
	}
	if uptime > noticeWithin {
		return nil
	}
	before := o.Bequest(all, now.Add(-uptime))
	return before[max(len(before)-1, 0):]
}
