package authority

import (
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

// sealed completes a trust that 0.2.0 has written.
func (t Testimony) sealed() (_ Testimony, err error) {
	if t.Trust.Seal == nil && t.CA != nil {
		t.Trust, err = trust.Seal(t.Trust, t.CA)
	}
	return t, err
}

// lost also knows the records of 0.3.0, which have only the reservation.
func (s *snapshot) lost(n registry.Node) bool {
	return n.Lost || s.settings.Reserved[n.Name] == registry.Lost
}
