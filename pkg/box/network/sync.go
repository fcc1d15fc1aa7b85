package network

import (
	"context"
	"errors"
	"slices"
	"time"
)

// restartDelay is the pause before a boxnet that has died is replaced.
const restartDelay = 200 * time.Millisecond

// describe returns a member for the service, or nil if there is none with that ID.
func (n *Networks) describe(id string) *host {
	if id == hostID {
		return n.describeHost()
	}
	m := n.members[id]
	if m == nil {
		return nil
	}
	h := &host{Name: m.name, DNS: m.dns, Confined: n.preferredGateways(m) == defaultGateways{}, Sealed: m.limit.isConfined()}
	for _, network := range n.ordered(m) {
		s := m.plugs[network]
		h.Endpoints = append(h.Endpoints, endpoint{
			NetworkID: network, Network: n.all[network].Name, Addresses: addresses(s), Links: s.Links,
			Names: slices.Concat([]string{id[:min(12, len(id))]}, n.aliases(m, slices.Concat(s.Aliases, s.DNSNames))),
		})
	}
	for _, p := range n.leading(m) {
		if p.proxied && p.to.Addr().IsValid() {
			h.Proxies = append(h.Proxies, proxyConfig{UDP: p.udp, From: p.host, To: p.to})
		}
	}
	return h
}

// sync tells the service that a container has changed or is gone. The caller holds mu.
func (n *Networks) sync(id string) error {
	if !n.restored { // boxnet goes on with what the previous boxd told it
		return nil
	}
	h := n.describe(id)
	if n.backend != nil {
		u := update{Hosts: map[string]*host{id: h}}
		for _, sibling := range n.siblings(n.members[id]) { // in one update, so that a name or a port always leads somewhere
			u.Hosts[sibling.id] = n.describe(sibling.id)
		}
		if err := n.backend.apply(u); !errors.Is(err, errHelperLost) {
			return err
		}
		n.disconnect()
	} else if !h.needsService() {
		return nil
	}
	return n.syncAll()
}

// syncAll connects to the service, starting it if a container needs it, and tells it
// everything. The caller holds mu.
func (n *Networks) syncAll() (err error) {
	u := update{Hosts: map[string]*host{hostID: n.describeHost()}, Complete: true}
	needed := u.Hosts[hostID].needsService()
	for id := range n.members {
		u.Hosts[id] = n.describe(id)
		needed = needed || u.Hosts[id].needsService()
	}
	for range 2 { // an idle boxnet may exit just as it is dialled
		if err := n.connect(needed); err != nil || n.backend == nil {
			return err
		}
		if err = n.backend.apply(u); !errors.Is(err, errHelperLost) {
			return err
		}
		n.disconnect()
	}
	return err
}

func (n *Networks) connect(start bool) error {
	helper := n.config.Helper
	if helper == nil {
		n.backend = newService(n.log)
		return nil
	}
	c, err := helper.dial()
	if err != nil {
		if !start {
			return nil
		}
		if c, err = helper.start(); err != nil {
			return err
		}
	}
	n.backend = c
	context.AfterFunc(c.lost, func() {
		time.Sleep(restartDelay)
		n.replace(c)
	})
	return nil
}

// replace starts another boxnet if the connection that was lost is still the current one.
func (n *Networks) replace(lost backend) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.backend != lost {
		return
	}
	n.log.Warn("boxnet has exited; restarting it")
	n.disconnect()
	if err := n.syncAll(); err != nil {
		n.log.WithError(err).Error("cannot restore container DNS and IPv6 port proxies")
	}
}

func (n *Networks) disconnect() {
	if n.backend != nil {
		n.backend.close()
		n.backend = nil
	}
}
