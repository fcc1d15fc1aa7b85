package wireguard

import (
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

// CloseSealed drops the traffic for the closed peers of the node's file. A boot calls it before the network starts.
func (h *Host) CloseSealed() error {
	c, damage := tunnel.Load(string(h.Root))
	if damage != nil {
		var err error
		c, err = h.closingAll()
		if err != nil {
			return errors.Join(damage, err)
		}
	}
	return h.table.write(h.Interface, c, h.outsidePorts())
}

// closingAll stands in for the tunnel's own files. It closes each node that the node's other files know of, until noded has
// read the store. The store's ports stay open, as they do for any pair.
func (h *Host) closingAll() (tunnel.Config, error) {
	state, err := h.Root.State()
	if err != nil {
		return tunnel.Config{}, err
	}
	c := tunnel.Config{Addresses: []netip.Addr{state.Node.Address}}
	if state.Node.SecondAddress.IsValid() {
		c.Addresses = append(c.Addresses, state.Node.SecondAddress)
	}
	known := slices.AppendSeq(hostnet.Nodes(string(h.Root)), maps.Values(state.Replicas))
	slices.SortFunc(known, netip.Addr.Compare)
	for _, address := range slices.Compact(known) {
		if c.Source(address).IsValid() && !slices.Contains(c.Addresses, address) {
			c.Peers = append(c.Peers, tunnel.Peer{Addresses: []netip.Addr{address}, IsSealed: true})
		}
	}
	return c, nil
}
