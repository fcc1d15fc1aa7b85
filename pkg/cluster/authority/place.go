package authority

import (
	"context"
	"net/netip"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func (e *enrollment) known() bool { return e.stored.ID != "" }

// checkAddress refuses a clone, and an address that is not the node's to take.
func (e *enrollment) checkAddress(ctx context.Context) error {
	if e.node.Leaving {
		return refuse(Denied, "node %s is being removed", e.node.Name)
	}
	if e.known() {
		if err := e.checkClone(ctx); err != nil {
			return err
		}
	}
	address := e.request.Address
	if address == e.node.Address {
		return nil
	}
	entries, err := e.others(ctx)
	if err != nil {
		return err
	}
	for _, other := range entries {
		switch {
		case other.Name == e.node.Name || other.Address != address:
		case !e.known():
			return refuse(Denied, "the address %s belongs to node %s: run 'sudo nodectl remove %[2]s' in the cluster, or choose a subnet", address, other.Name)
		case other.Replica: // clients trust a certificate for it; watchers may swap addresses
			return refuse(Denied, "the address %s belongs to the replica %s", address, other.Name)
		}
	}
	return nil
}

func (e *enrollment) checkClone(ctx context.Context) error {
	r, n := e.request, e.node
	moved := r.Address != n.Address
	missed := n.Moves - r.Moves
	if !moved {
		missed-- // the response to its last move may have been lost
	}
	if r.Member && missed > 0 {
		return refuse(Expelled, "cloned identity: a copy of this node's disk has taken over as %s at %s", n.Name, n.Address)
	}
	live, err := registry.Live.At(n.Name).Fetch(ctx, e.Store)
	if err != nil || !live.Exists() {
		return err
	}
	otherBoot := !live.IsDamaged && live.Lease != 0 && live.Value.BootID != r.BootID
	switch {
	case !otherBoot:
		return nil
	case moved:
		return refuse(InUse, "cloned identity: %s is running at %s", n.Name, n.Address)
	}
	// Not InUse, which ends in expulsion: after a reboot this is the node's own last lease.
	return refuse(Denied, "%s is live under another boot ID: that was its last boot, or else this node is a clone", n.Name)
}

// place gives a node the address that it asks for, and a replica if it is due one.
func (e *enrollment) place(ctx context.Context) error {
	r, n, settings := e.request, &e.node, &e.s.settings
	n.Moves = max(n.Moves, r.Moves) // a restored record is behind
	if e.known() && n.Address != r.Address {
		n.Moves++
	}
	n.Address, n.DownSince, n.Lost = r.Address, time.Time{}, false
	n.SecondAddress = r.second()

	promoted := !r.Replica && settings.HasSeatFor(*n)
	runs, err := e.runsReplica(ctx)
	if err != nil {
		return err
	}
	if promoted || runs {
		n.Replica, n.WatchOnly = true, false
	}
	if n.Replica && settings.Replicas[n.Name] != n.Address {
		settings.Replicas[n.Name] = n.Address
		delete(settings.Reserved, n.Name)
		settings.MaxReplicas = max(settings.MaxReplicas, settings.Seats())
		e.settingsChanged = true
	}
	return nil
}

// second returns SecondAddress, or the zero value if DNS has no use for it.
func (r Request) second() netip.Addr {
	a := r.SecondAddress.Unmap()
	if !a.IsGlobalUnicast() || a.Zone() != "" || a.Is4() == r.Address.Is4() {
		return netip.Addr{}
	}
	return a
}

// runsReplica reports whether a node that the records have as a watcher runs a member of the store,
// and has the CA's key already. A restore of the keys alone leaves such nodes.
func (e *enrollment) runsReplica(ctx context.Context) (bool, error) {
	if e.node.Replica || !e.request.Replica {
		return false, nil
	}
	cert := e.certificate()
	if cert == nil || !pki.HasRole(cert, layout.Replica) {
		return false, nil
	}
	reply, err := e.Store.MemberList(ctx)
	if err != nil {
		return false, err
	}
	return MemberOf(reply.Members, e.node.Name, e.node.Address) != nil, nil
}
