package network

import (
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/containerd/errdefs"
	api "github.com/moby/moby/api/types/network"

	"github.com/corebox-os/corebox/pkg/box/confine"
)

// A member is a container that runs.
type member struct {
	id, name  string
	dns       *dnsConfig                       // how it finds others; may be nil
	plugs     map[string]*api.EndpointSettings // by network
	published []*published
	open      map[api.Port]bool      // its own ports that are published; false for those that are only on loopback
	unknown   []string               // the IDs of its networks that are unreadable
	links     map[string]api.PortSet // see Link
	outside   *outsider              // in place of plugs
	tenure
	limit    limit
	entrance confine.Entrance // that its network namespace has
	watch    watch            // likewise

	namespace string
	redirects redirects // the rules in it
	unsteered bool      // those may be others: a write has failed, or was an earlier engine's
}

// member adds one if there is none with that ID. The caller holds mu.
func (n *Networks) member(id, name string) *member {
	if n.members[id] == nil {
		n.members[id] = &member{id: id, name: name, plugs: map[string]*api.EndpointSettings{}}
	}
	return n.members[id]
}

// Join puts a container, whose network namespace is at the path, on a network, and returns
// its settings there: the ones asked for, filled in.
func (n *Networks) Join(id, name, namespace, what string, ask *api.EndpointSettings) (*api.EndpointSettings, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	one, err := n.find(what)
	if err != nil {
		return nil, err
	}
	if one.ConfigOnly {
		return nil, wrong("cannot connect to the config-only network %s: create a network with --config-from", one.Name)
	}
	m := n.member(id, name)
	if m.plugs[one.ID] != nil {
		return nil, errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("endpoint with name %s already exists in network %s", name, one.Name))
	}
	settings, p, err := n.plan(one, m.replica, ask)
	if err != nil {
		return nil, err
	}
	if err := prepareParent(one, p, m.limit.isConfined()); err != nil {
		return nil, err
	}
	m.namespace = namespace
	if err := n.limitAhead(m, one.ID, settings); err != nil {
		return nil, err
	}
	if one.Driver != "null" && one.Driver != "host" {
		if err := p.connect(namespace); err != nil {
			return nil, err
		}
	}
	if one.Driver == "bridge" {
		if err := n.announcer.announce(p, scheduleOf(one).count == 0); err != nil {
			n.log.WithError(err).WithField("container", id).Warn("cannot announce the container's MAC address; others may not reach it for a minute")
		}
	}
	before := n.preferredGateways(m)
	m.plugs[one.ID] = settings
	if err := reroute(namespace, before, n.preferredGateways(m)); err != nil {
		delete(m.plugs, one.ID)
		return nil, errors.Join(err, disconnect(namespace, settings))
	}
	n.advertiser.start(namespace, p.port, addresses(settings), scheduleOf(one))
	n.renew(m)
	n.updateRedirects()
	return settings, n.follow(m)
}

// plan chooses a container's addresses on a network.
func (n *Networks) plan(one *api.Network, replica string, ask *api.EndpointSettings) (*api.EndpointSettings, *plug, error) {
	s := ask.Copy()
	s = cmp.Or(s, &api.EndpointSettings{})
	endpoint := make([]byte, 32)
	rand.Read(endpoint)
	s.NetworkID, s.EndpointID = one.ID, hex.EncodeToString(endpoint)
	p := &plug{parent: Device(one), macvlan: one.Driver == "macvlan", isolated: off(one, optionICC), mtu: endpointMTU(one), mac: net.HardwareAddr(s.MacAddress)}
	p.mode, p.prefix = cmp.Or(macvlanMode(one.Options[optionMacvlan]), macvlanMode("")), cmp.Or(one.Options[optionPrefix], "eth")
	if one.Driver == "ipvlan" {
		if len(p.mac) > 0 {
			return nil, nil, wrong("cannot set a MAC address on the ipvlan network %s: its interfaces have that of the parent", one.Name)
		}
		p.ipvlan = ipvlan(one)
	}
	p.name, p.sysctls = s.DriverOpts[endpointName], s.DriverOpts[endpointSysctls]
	allocations, err := n.allocate(one, replica, s.IPAMConfig)
	if err != nil {
		return nil, nil, err
	}
	for _, a := range allocations {
		address, config, v6 := a.address, a.config, a.address.Is6()
		if v6 && disablesIPv6(s) {
			continue
		}
		p.addresses = append(p.addresses, netip.PrefixFrom(address, config.Subnet.Bits()))
		if v6 {
			s.GlobalIPv6Address, s.GlobalIPv6PrefixLen = address, config.Subnet.Bits()
		} else {
			s.IPAddress, s.IPPrefixLen = address, config.Subnet.Bits()
		}
		if isConfined(one) {
			continue
		}
		if isLayer3(one) {
			p.gateways = append(p.gateways, address)
			continue
		}
		p.gateways = append(p.gateways, config.Gateway)
		if v6 {
			s.IPv6Gateway = config.Gateway
		} else {
			s.Gateway = config.Gateway
		}
	}
	if s.IPAMConfig != nil {
		for _, address := range s.IPAMConfig.LinkLocalIPs {
			if !address.IsLinkLocalUnicast() {
				return nil, nil, wrong("invalid link-local IP address: %s", address)
			}
			p.addresses = append(p.addresses, netip.PrefixFrom(address, address.BitLen()/2)) // 169.254/16, fe80::/64
		}
	}
	if len(p.mac) == 0 && p.ipvlan == nil && len(allocations)+len(p.addresses) > 0 {
		p.mac = randomMAC() // one made from the IP address would collide once a recreated container keeps it
		s.MacAddress = api.HardwareAddr(p.mac)
	}
	return s, p, nil
}

func (n *Networks) choose(network, replica string, config api.IPAMConfig, wanted netip.Addr) (netip.Addr, error) {
	used := func(a netip.Addr) bool {
		if a == config.Gateway {
			return true
		}
		for _, aux := range config.AuxAddress {
			if a == aux {
				return true
			}
		}
		for _, m := range n.members {
			if s := m.plugs[network]; s != nil && (s.IPAddress == a || s.GlobalIPv6Address == a) {
				return true
			}
		}
		return false
	}
	if wanted.IsValid() {
		broadcast := wanted.Is4() && !config.Subnet.Contains(wanted.Next())
		reserved := !pointToPoint(config.Subnet) && (wanted == config.Subnet.Addr() || broadcast)
		if used(wanted) || reserved {
			return wanted, errdefs.ErrPermissionDenied.WithMessage("Address already in use")
		}
		return wanted, nil
	}
	within := cmp.Or(config.IPRange, config.Subnet)
	address, err := n.pick(network, replica, config.Subnet, within, used)
	if err != nil {
		return address, errdefs.ErrPermissionDenied.WithMessage(err.Error())
	}
	return address, nil
}

// Leave takes a running container off one network.
func (n *Networks) Leave(id, namespace, what string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	one, err := n.find(what)
	if err != nil {
		return err
	}
	m := n.members[id]
	if m == nil || m.plugs[one.ID] == nil {
		return errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf("container %s is not connected to network %s", id, one.Name))
	}
	if err := disconnect(namespace, m.plugs[one.ID]); err != nil {
		return fmt.Errorf("cannot disconnect the container: %w", err)
	}
	delete(m.plugs, one.ID)
	if err := restoreRoutes(namespace, n.preferredGateways(m)); err != nil {
		n.log.WithError(err).WithField("container", id).Warn("cannot restore the container's default route")
	}
	n.updateRedirects()
	n.tidyLimits()
	n.tidyEntrance(m.limit.application)
	return n.follow(m)
}

// End forgets a container: its devices have gone with its namespace.
func (n *Networks) End(id string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	defer n.tidyLimits()
	n.endGuest(id)
	if err := n.endOnHost(id); err != nil { // the container is gone in any case
		n.log.WithError(err).Error("cannot update container DNS")
	}
	m := n.members[id]
	if m == nil {
		return nil
	}
	n.noteLastConnections(m)
	n.bequeath(m)
	n.renew(m)
	delete(n.members, id)
	n.tidyEntrance(m.limit.application) // BEFORE another container gets its address
	n.updateRedirects()
	if err := n.sync(id); err != nil { // the container is gone in any case
		n.log.WithError(err).Error("cannot update container DNS")
	}
	if len(m.published) == 0 {
		return n.syncOpenings()
	}
	closeAll(m.published)
	return n.lead(m)
}

// Restore takes up a container again that runs since before the engine started.
func (n *Networks) Restore(id, name string, plugs map[string]*api.EndpointSettings, ports api.PortMap) error {
	n.mu.Lock()
	m := &member{id: id, name: name, plugs: map[string]*api.EndpointSettings{}, entrance: confine.Entrance{State: unknownEntrance}}
	for _, s := range plugs {
		if s != nil && n.all[s.NetworkID] != nil {
			m.plugs[s.NetworkID] = s
		} else if s != nil {
			m.unknown = append(m.unknown, s.NetworkID)
		}
	}
	n.members[id] = m
	n.keepHostBridge()
	n.mu.Unlock()
	if len(ports) == 0 {
		return nil
	}
	_, err := n.Publish(id, ports)
	return err
}

// Restored says that Restore was called for all containers, and writes the firewall's rules.
func (n *Networks) Restored() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.configureBridge(); err != nil {
		n.warnings = append(n.warnings, "the settings of the default bridge are not in effect: "+err.Error())
	}
	n.restored = true
	n.restoreLeases()
	n.tidyEntrances()
	if err := n.syncAll(); err != nil {
		n.log.WithError(err).Error("cannot restore container DNS and IPv6 port proxies")
	}
	if err := n.protect(); err != nil {
		return err
	}
	if err := n.relayLinks(); err != nil {
		n.warnings = append(n.warnings, "--link opens no ports on the default bridge: "+err.Error())
	}
	return nil
}

// Members returns who is on a network: by container, with its name.
func (n *Networks) Members(network string) map[string]api.EndpointResource {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[string]api.EndpointResource{}
	for id, m := range n.members {
		s := m.plugs[network]
		if s == nil {
			continue
		}
		r := api.EndpointResource{Name: m.name, EndpointID: s.EndpointID, MacAddress: s.MacAddress}
		if s.IPAddress.IsValid() {
			r.IPv4Address = netip.PrefixFrom(s.IPAddress, s.IPPrefixLen)
		}
		if s.GlobalIPv6Address.IsValid() {
			r.IPv6Address = netip.PrefixFrom(s.GlobalIPv6Address, s.GlobalIPv6PrefixLen)
		}
		all[id] = r
	}
	return all
}

// Rename says that a container is called otherwise from now on.
func (n *Networks) Rename(id, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if m := n.members[id]; m != nil {
		m.name = name
		if err := n.sync(id); err != nil {
			n.log.WithError(err).WithField("container", id).Error("cannot update container DNS")
		}
	}
}

// Close lets go of all sockets. Devices and rules stay, for the containers run on.
func (n *Networks) Close() {
	n.mu.Lock()
	members := n.members
	n.members, n.restored = map[string]*member{}, false
	n.disconnect()
	n.limits.close()
	n.announcer.close()
	n.advertiser.close()
	n.mu.Unlock()
	for _, m := range members {
		closeAll(m.published)
	}
}
