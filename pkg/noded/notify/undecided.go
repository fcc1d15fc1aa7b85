package notify

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// mark makes layout.NoAlerts agree with the settings. Configure does that too, but a new cluster has no
// settings, and stored ones may lack the mark. Damaged settings and a rehearsal have warnings of their own.
func (n *notifier) mark(ctx context.Context, s stored) {
	if n.markedAt != nil && *n.markedAt == s.settingsRevision {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	isWanted := s.settings.IsUndecided() && s.damage == nil && !rehearsal.IsOn(n.root)
	conditions := []clientv3.Cmp{notifyconf.Key.Unchanged(s.settingsRevision)}
	if isWanted {
		// A restart writes nothing, and a store that has lost its cluster stays empty for the restore.
		conditions = append(conditions, notifyconf.NoAlerts.Absent(), registry.FormatKey.Present())
	}
	reply, err := n.store.Txn(ctx).If(conditions...).Then(notifyconf.MarkOp(isWanted)).Else(clientv3.OpGet(layout.FormatKey)).Commit()
	if err != nil { // the next round tries again
		return
	}
	if reply.Succeeded || reply.Responses[0].GetResponseRange().Count > 0 {
		n.markedAt = &s.settingsRevision
	}
}
