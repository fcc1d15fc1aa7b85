//go:build !client

package registrar

import (
	"context"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// own returns the node's addresses, the advertised one first.
func (r *Registrar) own() []netip.Addr {
	own := []netip.Addr{r.Address}
	if r.Second == nil {
		return own
	}
	if second := r.Second(); second.IsValid() {
		own = append(own, second)
	}
	return own
}

// check runs a service's check at its first address, and brings its addresses up to date.
func (r *Registrar) check(ctx context.Context, m *monitor) error {
	d, own := m.definition, r.own()
	instance, err := d.Instance(r.Node, own)
	if err != nil {
		return probe.Down(err.Error())
	}
	if err := probe.Check(ctx, d, instance.Endpoint(), r.Engine); err != nil {
		return err
	}
	// Many servers listen on one family only, and clients prefer IPv6.
	for _, second := range own[1:] {
		implied := slices.Index(instance.Addresses, second) > 0 && !slices.Contains(d.Addresses, second)
		if implied && !accepts(ctx, d, second) {
			instance.Addresses = slices.DeleteFunc(instance.Addresses, func(a netip.Addr) bool { return a == second })
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() == nil && !slices.Equal(instance.Addresses, m.instance.Addresses) {
		m.instance = instance
		r.Publisher.Update(instance)
	}
	return nil
}

// accepts reports whether a service takes connections at an address, as far as that can be checked.
func accepts(ctx context.Context, d service.Definition, address netip.Addr) bool {
	if d.Protocol != service.TCP || d.Check.Kind == service.CheckNone {
		return true
	}
	connect := service.Definition{Check: service.Check{Kind: service.CheckTCP, Timeout: d.Check.Timeout}}
	return probe.Check(ctx, connect, netip.AddrPortFrom(address, d.Port), nil) == nil
}
