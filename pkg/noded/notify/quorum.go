package notify

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A quorumAlarm reports the one problem that cannot go through the store: that its replica cannot read from a quorum.
//
// Replicas without a quorum cannot agree on a sender. So each stays silent while it can connect to one whose name sorts
// earlier, and each part of a split cluster sends one message. The replica that has sent it also sends its end.
type quorumAlarm struct {
	store clientv3.KV
	node  string
	// file keeps the record through a restart.
	file     string
	responds func(context.Context, netip.AddrPort) bool

	// These are from the replica's own copy of the store, and outlast its kvd.
	settings    notifyconf.Settings
	earlier     []netip.Addr // of the replicas whose names sort before this one's
	isRebooting bool         // some node has announced that

	tracker  tracker
	sent     record
	looked   time.Time
	nextPost time.Time
}

func newQuorumAlarm(store clientv3.KV, node, file string) *quorumAlarm {
	q := &quorumAlarm{store: store, node: node, file: file, responds: accepts, tracker: tracker{}}
	_ = jsonfile.Read(file, &q.sent) // it is missing until the first message; what it has lost is sent again
	return q
}

func accepts(ctx context.Context, address netip.AddrPort) bool {
	conn, err := (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, "tcp", address.String())
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err == nil
}

// readCopy needs no quorum. It keeps what it knows if the replica does not respond at all.
func (q *quorumAlarm) readCopy(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	s, err := load(ctx, q.store, keyspace.Stale())
	if err != nil {
		return
	}
	q.settings = s.settings
	if q.settings.Webhook == "" {
		return
	}
	entries, _, err := registry.List(ctx, q.store, keyspace.Stale())
	if err != nil {
		return
	}
	q.earlier = nil
	for _, e := range entries {
		if e.Replica && e.Name < q.node {
			q.earlier = append(q.earlier, e.Address)
		}
	}
	marks, err := registry.Reboots.Range().Count(ctx, q.store, keyspace.Stale())
	q.isRebooting = err == nil && marks > 0
}

// round takes whether the last read has reached a quorum.
func (q *quorumAlarm) round(ctx context.Context, hasQuorum bool, now time.Time) {
	q.readCopy(ctx)
	span := min(now.Sub(q.looked), 2*maxInterval) // one look says little about a long gap
	if q.looked.IsZero() {
		span = 0
	}
	q.looked = now
	if q.settings.Webhook == "" || ctx.Err() != nil {
		return
	}
	lost := finding.Finding{
		Kind: "quorum", Subject: finding.Subject{Node: q.node}, Remedy: finding.Remedy{Next: finding.OnNode("nodectl", "cluster")},
		Cause: "its replica of the store is down or has no quorum, so other problems may go unreported",
	}
	v := view{findings: map[string]sighting{}, down: map[string]bool{q.node: false}}
	if !hasQuorum {
		v.findings[lost.ID()] = sighting{Finding: lost, excused: q.isRebooting}
	}
	q.tracker.observe(v, q.sent, span, q.settings.Delay)
	text, due := q.tracker.due(v, q.sent, q.settings.Delay).message()
	if !due.isEmpty() && !q.deliver(ctx, text, len(due.begun) > 0, now) {
		return
	}
	if next := q.tracker.after(q.sent, due); !maps.Equal(next, q.sent) {
		q.sent = next
		_ = atomicfile.Write(q.file, []byte(sentKey.Encode(next)), 0o600) // a restart then repeats a message, or loses its end
	}
}

// deliver reports whether the receiver has taken a message.
func (q *quorumAlarm) deliver(ctx context.Context, text string, isBeginning bool, now time.Time) bool {
	if now.Before(q.nextPost) {
		return false
	}
	q.nextPost = now.Add(q.settings.Delay / 2)
	if isBeginning && slices.ContainsFunc(q.earlier, func(other netip.Addr) bool { return q.maySend(ctx, other) }) {
		return false
	}
	return post(ctx, q.settings, text) == nil // the heartbeat's silence reports a failure
}

// maySend reports whether another replica has its noded, and the kvd from which that gets the webhook.
func (q *quorumAlarm) maySend(ctx context.Context, other netip.Addr) bool {
	return q.responds(ctx, netip.AddrPortFrom(other, layout.EnginePort)) && q.responds(ctx, netip.AddrPortFrom(other, layout.PeerPort))
}
