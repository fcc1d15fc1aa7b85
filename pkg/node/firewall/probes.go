package firewall

import "net/netip"

// AdmitProbes opens ports of a node that is about to join as if it were a member, until the next
// Update. It does nothing while the firewall is off.
func (h Host) AdmitProbes(ports []uint16, replicas []netip.Addr) error {
	if h.LoadedAt().IsZero() {
		return nil
	}
	return h.locked(func() error {
		list, err := h.loaded()
		if err != nil || list == nil {
			return err
		}
		return h.update(list, membership{ports: ports, replicas: replicas})
	})
}
