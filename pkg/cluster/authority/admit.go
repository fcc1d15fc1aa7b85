package authority

import (
	"context"
	"crypto/hmac"
	"errors"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// checkToken checks that the node knows the token, if it names one. Whether that can still be
// spent matters only to spend.
func (e *enrollment) checkToken(ctx context.Context) error {
	if e.request.Token == "" {
		return nil
	}
	ticket, err := e.Authority.ticket(ctx, e.request.Token)
	switch {
	case err != nil:
		return err
	case ticket == nil:
		return refuse(Denied, "the cluster does not know this token: it was altered, is another cluster's, is long expired, or is older than a restore")
	case ticket.Key == nil || e.s.revokes(ticket.ID):
		return refuse(Denied, "the token was revoked")
	case !hmac.Equal(e.request.Proof, ticket.Key.Prove(NodeSide, e.binding)):
		return refuse(Denied, "the token was altered")
	}
	e.ticket, e.proof = ticket, ticket.Key.Prove(ClusterSide, e.binding)
	return nil
}

func (e *enrollment) spend() error {
	if e.Now().After(e.ticket.Expires) {
		return refuse(Denied, "the token expired at %s", e.ticket.Expires.Format(time.RFC3339))
	}
	if e.ticket.Used >= e.ticket.Uses {
		return refuse(Denied, "the token is spent: it was for %d node(s)", e.ticket.Uses)
	}
	e.ticket.Used++
	e.c.add(tokenKeys.At(e.ticket.ID).Put(e.ticket))
	return nil
}

// admit finds the node's record, or makes one.
func (e *enrollment) admit(ctx context.Context) error {
	named, _, err := registry.Get(ctx, e.Store, e.request.Name)
	if err != nil && !errors.As(err, new(registry.UnknownError)) {
		return err
	}
	switch {
	case e.holder.has(named.ID):
		e.stored, e.node = named, named
		return nil
	case e.request.Member:
		return e.readmit(named)
	case e.ticket == nil:
		return errRemoved(e.request.Name)
	}
	entries, err := e.others(ctx)
	if err != nil {
		return err
	}
	if earlier, exists := lists.Find(entries, func(n registry.Entry) bool { return e.holder.has(n.ID) }); exists { // an earlier attempt got another name
		e.stored, e.node = earlier.Node, earlier.Node
		return nil
	}
	return e.admitNew()
}

// others returns the cluster's nodes, which it reads once. A renewal does not need them.
func (e *enrollment) others(ctx context.Context) (_ []registry.Entry, err error) {
	if e.entries == nil {
		e.entries, _, err = registry.List(ctx, e.Store)
	}
	return e.entries, err
}

func (e *enrollment) admitNew() error {
	if err := e.spend(); err != nil {
		return err
	}
	if !e.ticket.WatchOnly {
		e.replaceLost()
	}
	r := e.request
	for _, other := range e.entries {
		if other.MachineID == r.MachineID {
			return refuse(Denied, "node %s has the same machine ID: if this node is a clone of it, run 'sudo nodectl reset' here; "+
				"if it is the same node, run 'sudo nodectl remove %[1]s' in the cluster", other.Name)
		}
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(e.entries, func(other registry.Entry) bool { return other.Name == name })
	}
	name := r.Name
	if r.Rename && taken(name) {
		name = name[:min(len(name), 54)] + "-" + r.MachineID[:8]
	}
	if taken(name) {
		return refuse(Denied, "the name %s is taken: choose another, or run 'sudo nodectl remove %[1]s' in the cluster", name)
	}
	if e.ticket.Name != "" && e.ticket.Name != name {
		return refuse(Denied, "the token is for the node %s, and not for %s: join with --name %[1]s", e.ticket.Name, name)
	}
	e.node = e.newNode(name, e.ticket.WatchOnly)
	e.node.Admitted = e.ticket.Name != ""
	if err := e.node.Grant(e.ticket.Labels, nil); err != nil {
		return refuse(Denied, "%v", err)
	}
	return nil
}

func (e *enrollment) newNode(name string, watchOnly bool) registry.Node {
	return registry.Node{
		Name: name, Labels: e.request.Labels, Joined: e.Now().UTC().Truncate(time.Second),
		ID: e.holder.id, KeySerial: e.s.trust.Serial, MachineID: e.request.MachineID, WatchOnly: watchOnly,
	}
}

// replaceLost lets a new node take the place of replicas that were lost before a restore: of those
// with its name, address or machine ID, or else the seat of any.
func (e *enrollment) replaceLost() {
	r := e.request
	e.entries = slices.DeleteFunc(e.entries, func(other registry.Entry) bool {
		inTheWay := other.Name == r.Name || other.Address == r.Address || other.MachineID == r.MachineID
		if !inTheWay || !e.s.lost(other.Node) {
			return false
		}
		if other.Name == r.Name { // a transaction cannot both delete and write a key
			e.dismiss(e.s, other.Node)
		} else {
			e.evict(e.s, e.c, other.Node)
		}
		e.settingsChanged, e.trustChanged = true, true
		return true
	})
	lost := e.s.settings.LostReplicas()
	if len(lost) > 0 && e.s.settings.Seats() >= e.s.settings.MaxReplicas {
		delete(e.s.settings.Reserved, lost[0])
		e.settingsChanged = true
	}
}

// readmit handles a member whose key the store does not know. If it has a valid certificate, it
// joined or replaced its key after the backup that the store was restored from: a removal would
// have revoked that. named is the record under its name, or zero.
func (e *enrollment) readmit(named registry.Node) error {
	cert := e.certificate()
	replacedItsKey := named.KeySerial < e.s.trust.Rekey && !slices.Contains(named.FormerIDs, e.holder.id)
	switch {
	case cert != nil && named.ID == "":
		// The store no longer knows its token, which may have been a watcher's.
		e.node = e.newNode(e.request.Name, !pki.HasRole(cert, layout.Replica))
	case cert != nil && e.s.revokes(named.ID):
		// Not Expelled: another node's reminder has revoked that key, and is about to remove its record.
		return refuse(Denied, "the restored store still has the record of an earlier node %s: if this lasts, run 'sudo nodectl remove %[1]s' in the cluster", named.Name)
	case cert != nil && replacedItsKey:
		e.stored, e.node = named, named
		e.replaceKey(e.holder.id)
	case e.ticket != nil:
		return refuse(Denied, "the token's cluster does not know this node")
	case named.ID != "":
		return refuse(Expelled, "the cluster has another key for node %s: this is an earlier copy of its disk, or it was removed", named.Name)
	default:
		return errRemoved(e.request.Name)
	}
	return nil
}
