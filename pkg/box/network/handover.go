package network

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// Two containers of a Compose group that are the same replica of a service can run at once, for a
// deploy without downtime. They may publish the same ports. The older one has those ports and the
// service's names until it begins to stop. See docs/adr/0120-start-first.md.

// A tenure is a member's claim to the traffic of a replica.
type tenure struct {
	replica string // "" for a container of no group
	created time.Time
	stage   stage
	lingers bool // see Linger
	unready bool // see SetReady
}

type stage int

const (
	serving stage = iota
	stopping
	ended
)

// replicaOf returns GROUP/SERVICE/NUMBER for a container with these labels, or "".
func replicaOf(labels map[string]string) string {
	const compose = "com.docker.compose."
	parts := []string{labels["io.corebox.group"], labels[compose+"service"], labels[compose+"container-number"]}
	if slices.Contains(parts, "") || labels[compose+"oneoff"] != "False" {
		return ""
	}
	return strings.Join(parts, "/")
}

// Enter tells which replica a container is, if any, and where it may connect to. Call it BEFORE Join, or AFTER Restore.
func (n *Networks) Enter(id, name string, labels map[string]string, created time.Time) {
	replica := replicaOf(labels)
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.member(id, name)
	m.limit = limitOf(id, labels)
	if replica != "" {
		m.tenure = tenure{replica: replica, created: created}
	}
}

// SetReady comes AFTER Enter. A container that is not ready has the service's names only if no replica that serves is ready.
func (n *Networks) SetReady(id string, ready bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil || m.unready != ready {
		return nil
	}
	m.unready = !ready
	return n.sync(id)
}

// Retire reports whether another container now gets the new connections that this one got. Those that it has stay.
func (n *Networks) Retire(id string) (handedOver bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.members[id]
	if m == nil {
		return false, nil
	}
	wasWaiting := len(n.ahead(m)) > 0
	err = n.advance(m, stopping)
	return !wasWaiting && len(n.ahead(m)) > 0, err
}

// Linger, called BEFORE Retire, lets a serving container's own addresses lead to it until end is called.
func (n *Networks) Linger(id string) (end func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := cmp.Or(n.members[id], &member{})
	m.lingers = len(n.ahead(m)) == 0
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		m.lingers = false
		n.updateRedirects()
	}
}

// Yielding returns a function that reports whether another container has a container's traffic.
// All its answers are for the same moment.
func (n *Networks) Yielding() func(id string, labels map[string]string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	leaders := n.leaders()
	return func(id string, labels map[string]string) bool {
		leader := leaders[replicaOf(labels)]
		return leader != nil && leader.id != id
	}
}

// leaders returns the member that has the traffic of each replica.
func (n *Networks) leaders() map[string]*member {
	leaders := map[string]*member{}
	for _, m := range n.members {
		if other := leaders[m.replica]; other == nil || m.precedes(other) {
			leaders[m.replica] = m
		}
	}
	delete(leaders, "")
	return leaders
}

func (n *Networks) advance(m *member, to stage) error {
	m.stage = to
	hasUnready := slices.ContainsFunc(n.siblings(m), func(other *member) bool { return other.unready })
	if len(n.twins(m)) == 0 && !hasUnready {
		return nil
	}
	n.updateRedirects() // BEFORE a name gives out the successor's address
	return errors.Join(n.sync(m.id), n.lead(m))
}

// twins returns the other members that are the same replica.
func (n *Networks) twins(m *member) []*member {
	return slices.DeleteFunc(n.siblings(m), func(other *member) bool { return other.replica != m.replica })
}

// siblings returns the other members of the same service.
func (n *Networks) siblings(m *member) (all []*member) {
	if m == nil || m.replica == "" {
		return nil
	}
	for _, other := range n.members {
		if other != m && path.Dir(other.replica) == path.Dir(m.replica) {
			all = append(all, other)
		}
	}
	return all
}

// ahead returns the twins to which a member leaves the traffic.
func (n *Networks) ahead(m *member) []*member {
	return slices.DeleteFunc(n.twins(m), m.precedes)
}

func (m *member) precedes(twin *member) bool {
	return cmp.Or(cmp.Compare(m.stage, twin.stage), m.created.Compare(twin.created), cmp.Compare(m.id, twin.id)) < 0
}

// publishes reports whether one of some members has a port of the host, on any address.
func publishes(members []*member, udp bool, number uint16) bool {
	return slices.ContainsFunc(members, func(m *member) bool {
		return slices.ContainsFunc(m.published, func(p *published) bool { return p.udp == udp && p.host.Port() == number })
	})
}

// leading returns the published ports that lead to a member now.
func (n *Networks) leading(m *member) []*published {
	if len(m.published) == 0 {
		return nil
	}
	ahead := n.ahead(m)
	return slices.DeleteFunc(slices.Clone(m.published), func(p *published) bool { return publishes(ahead, p.udp, p.host.Port()) })
}

// aliases leaves a waiting member only the alias by which it finds its group's services.
func (n *Networks) aliases(m *member, all []string) []string {
	serves := func(other *member) bool { return other.stage == serving && !other.unready && len(n.ahead(other)) == 0 }
	isSpared := m.unready && slices.ContainsFunc(n.siblings(m), serves)
	if len(n.ahead(m)) == 0 && !isSpared {
		return all
	}
	return slices.DeleteFunc(all, func(alias string) bool { return !strings.HasSuffix(alias, groupSuffix) })
}

// bequeath gives the twins of a member that has ended its traffic, and the reservations of their ports.
func (n *Networks) bequeath(m *member) {
	err := n.advance(m, ended)
	err = errors.Join(err, n.passSockets(m))
	if err != nil {
		n.log.WithError(err).WithField("container", m.id).Error("cannot hand over the container's ports")
	}
}

func (n *Networks) passSockets(m *member) (err error) {
	for _, twin := range n.twins(m) {
		for _, p := range twin.published {
			if p.socket == nil && !p.proxied {
				err = errors.Join(err, p.inherit(m.published))
			}
		}
	}
	return err
}

// inherit takes a socket as it is if it can, so that the port is never free.
func (p *published) inherit(from []*published) (err error) {
	for _, old := range from {
		if old.socket != nil && old.udp == p.udp && old.host == p.host {
			p.socket, old.socket = old.socket, nil
			return nil
		}
	}
	for _, old := range from {
		if old.udp == p.udp && old.host.Port() == p.host.Port() {
			old.close()
		}
	}
	p.socket, _, err = reserve(p.udp, p.host.Addr(), p.host.Port())
	return err
}

// redirect moves the proxies whose port passes to another container, with their connections. The caller holds applying.
func (s *service) redirect(changes map[string]*host) {
	given := map[proxyConfig]*proxy{} // without To
	for id, h := range changes {
		for config, p := range s.proxies[id] {
			if h == nil || !slices.Contains(h.Proxies, config) {
				given[proxyConfig{UDP: config.UDP, From: config.From}] = p
			}
		}
	}
	for id, h := range changes {
		if h == nil {
			continue
		}
		for _, config := range h.Proxies {
			if p := given[proxyConfig{UDP: config.UDP, From: config.From}]; p != nil {
				s.move(p, id, config)
			}
		}
	}
}

func (s *service) move(p *proxy, id string, config proxyConfig) {
	for _, proxies := range s.proxies {
		maps.DeleteFunc(proxies, func(_ proxyConfig, other *proxy) bool { return other == p })
	}
	if s.proxies[id] == nil {
		s.proxies[id] = map[proxyConfig]*proxy{}
	}
	p.to.Store(&config.To)
	s.proxies[id][config] = p
}
