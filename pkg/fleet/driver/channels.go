package driver

import (
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/disk/esp"
)

// This file orders the reboots of the nodes that follow a channel. Each version that such a node has fetched gets an order,
// and the node's updater takes the reboot lock only with a permit. Channels may be at different versions, and a halt is for one version.

// keptChannels is how many orders stay when no node is concerned with them. A node that was down may bring a halted version back.
const keptChannels = 4

// orderName returns the name of the order that a node falls under, or "".
func (m *member) orderName(stored upgrades.Record) string {
	orders, s := m.state.Orders.Upgrades, m.seen.Facts.Status
	var candidates []string
	if stored.Standing == upgrades.Upgrading && orders[stored.Upgrade].Attempt == stored.Attempt {
		candidates = append(candidates, stored.Upgrade)
	}
	if m.seen.Facts.Publisher && s.Update != nil && esp.CompareVersions(s.Update.Version, s.Running.Version) >= 0 {
		candidates = append(candidates, upgrades.ChannelName(s.Update.Version))
	}
	if upgrades.IsChannel(stored.Upgrade) {
		candidates = append(candidates, stored.Upgrade)
	}
	for _, name := range append(candidates, upgrades.Release) {
		order, exists := orders[name]
		isInTurn := name == stored.Upgrade && stored.Standing == upgrades.Upgrading
		if exists && (isInTurn || order.Selects(m.Node)) {
			return name
		}
	}
	return ""
}

// mayFollowChannel reports whether a node that has no order has to be asked about its update.
func (m *member) mayFollowChannel() bool {
	if !m.state.Orders.OrdersReboots() || comingVersion(m.Status) == "" {
		return false
	}
	if m.seen.Err != nil {
		m.next.WakeIn(repeatDelay)
		return m.now.Sub(m.seen.At) >= repeatDelay
	}
	return m.seen.Mark != markOf(m.Status)
}

// withChannels returns the orders with those that the nodes' channels call for.
func (p *pass) withChannels() upgrades.Orders {
	o := p.state.Orders
	wanted := map[string]upgrades.Order{}
	var channels []string
	for name, order := range o.Upgrades {
		if !upgrades.IsChannel(name) {
			wanted[name] = order
		} else if o.OrdersReboots() {
			channels = append(channels, name)
		}
	}
	slices.SortFunc(channels, func(a, b string) int { return o.Upgrades[b].Attempt - o.Upgrades[a].Attempt })
	for i, name := range channels {
		if i < keptChannels || len(p.next.state.Status(name).With(upgrades.Current)) < len(p.next.state.Status(name).Nodes) {
			wanted[name] = o.Upgrades[name]
		}
	}
	for _, e := range p.view.Nodes {
		f := p.sightings[e.Name].Facts
		if !o.OrdersReboots() || !f.Publisher || f.Status.Update == nil {
			continue
		}
		version := f.Status.Update.Version
		_, exists := wanted[upgrades.ChannelName(version)]
		if !exists && esp.CompareVersions(version, f.Status.Running.Version) > 0 {
			o.Strategy = o.Declared.Over(o.Strategy)
			wanted[upgrades.ChannelName(version)] = upgrades.Order{
				Attempt: o.Serial + 1, Images: []upgrades.Image{{Version: version}}, Strategy: o.Strategy,
				Terms: upgrades.Terms{Timeout: upgrades.DefaultTimeout}, Time: p.now,
			}
		}
	}
	if !maps.EqualFunc(wanted, o.Upgrades, func(a, b upgrades.Order) bool { return a.Attempt == b.Attempt }) {
		o.Serial, o.Upgrades = o.Serial+1, wanted
	}
	return o
}
