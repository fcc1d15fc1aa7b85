package apps

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/saved"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// This file has all that a recovery writes to the store, besides the groups.

// A recoveryRecord is the value of layout.Recovery.
type recoveryRecord struct {
	saved.Recovery
	revision int64 // of the store, when it was last written; 0 if the cluster has no record
}

func (c *Client) readRecovery(ctx context.Context) (record recoveryRecord, err error) {
	reply, err := keys.Commit(ctx, c.Store, nil, clientv3.OpGet(layout.Recovery))
	if err != nil {
		return record, fmt.Errorf("cannot read how far the recovery has come: %w", err)
	}
	for _, kv := range reply.Responses[0].GetResponseRange().Kvs {
		record.revision = kv.ModRevision
		if err := json.Unmarshal(kv.Value, &record.Recovery); err != nil {
			return record, fmt.Errorf("cannot read %s: %w", layout.Recovery, err)
		}
	}
	return record, nil
}

func (c *Client) writeRecovery(ctx context.Context, record *recoveryRecord) error {
	value, _ := json.Marshal(record.Recovery) // no field can fail
	reply, err := keys.Commit(ctx, c.Store, []clientv3.Cmp{keys.Unchanged(layout.Recovery, record.revision)}, clientv3.OpPut(layout.Recovery, string(value)))
	if err != nil {
		return fmt.Errorf("cannot record how far the recovery has come: %w", err)
	}
	if !reply.Succeeded {
		return errors.New("another command is recovering this cluster too; run this one again when that has ended")
	}
	record.revision = reply.Header.Revision
	return nil
}

// restoreBase writes what the groups need. The setting for backups comes LAST: with it the cluster begins to save itself.
// A secret or a destination that the owner has set after an interruption stays.
func (c *Client) restoreBase(ctx context.Context, r *SavedCluster, p plan.Recovery) error {
	if err := c.restoreSettings(ctx, r.Cluster.Settings); err != nil {
		return fmt.Errorf("cannot restore the cluster's settings: %w", err)
	}
	if len(p.Labels) > 0 {
		if _, err := registry.Change(ctx, c.Store, p.Node, func(n *registry.Node) error { return n.Grant(p.Labels, nil) }); err != nil {
			return fmt.Errorf("cannot label %s: %w", p.Node, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Cluster.Secrets)) {
		if err := c.restoreSecret(ctx, r, name, slices.Contains(p.Reselected, name)); err != nil {
			return fmt.Errorf("cannot restore the secret %s: %w", name, err)
		}
	}
	if err := c.restoreEntries(ctx, r.Cluster.Entries); err != nil {
		return fmt.Errorf("cannot restore your entries in the store: %w", err)
	}
	if c.groups().Backups != nil {
		return nil
	}
	setting := r.Setting
	setting.SavesCluster = true
	return c.runner().Writer.SetBackups(ctx, c.groups(), &setting)
}

func (c *Client) restoreSettings(ctx context.Context, text json.RawMessage) error {
	var then registry.Settings
	if err := json.Unmarshal(text, &then); err != nil {
		return err
	}
	_, err := authority.New(c.Store).Configure(ctx, func(now *registry.Settings) {
		then.Replicas, then.Reserved, then.TakenOver = now.Replicas, now.Reserved, now.TakenOver
		*now = then
	})
	return err
}

func (c *Client) restoreSecret(ctx context.Context, r *SavedCluster, name string, isReselected bool) error {
	then, err := r.secret(name)
	if err != nil {
		return err
	}
	if isReselected {
		then.Selector, _ = rollout.ParseSelector(plan.RestoredLabel + "=true") // it is valid
	}
	_, err = secret.Set(ctx, c.Store, name, time.Now(), func(now *secret.Secret) error {
		if now.Version == "" {
			*now = then
		}
		return nil
	})
	return err
}

func (c *Client) restoreEntries(ctx context.Context, entries []saved.Entry) error {
	const maxOps, maxBytes = 100, 512 << 10 // below the store's limits for a transaction
	for len(entries) > 0 {
		var writes []clientv3.Op
		for size := 0; len(entries) > 0 && len(writes) < maxOps; entries = entries[1:] {
			e := entries[0]
			if strings.HasPrefix(string(e.Key), layout.Reserved) {
				return fmt.Errorf("the saved cluster has the key %.200q, which is the cluster's own", e.Key)
			}
			size += len(e.Key) + len(e.Value)
			if size > maxBytes && len(writes) > 0 {
				break
			}
			writes = append(writes, clientv3.OpPut(string(e.Key), string(e.Value)))
		}
		if _, err := keys.Commit(ctx, c.Store, nil, writes...); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) restoreNotifications(ctx context.Context, text json.RawMessage) error {
	if text == nil {
		return nil
	}
	var then notifyconf.Settings
	if json.Unmarshal(text, &then) != nil { // json's error may quote a token
		return errors.New("the saved cluster has invalid settings for notifications")
	}
	if err := notifyconf.Restore(ctx, c.Store, then); err != nil {
		return fmt.Errorf("cannot restore the notifications: %w", err)
	}
	return nil
}
