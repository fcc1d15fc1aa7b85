package wireguard

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/tunnel"
)

const (
	// keepalive makes WireGuard shake hands with a peer that gets no traffic through it yet.
	keepalive = 25 * time.Second
	// userspace is the program that stands in on a kernel without WireGuard, as it does for wg-quick.
	userspace = "wireguard-go"
)

// A device is the WireGuard interface, of the kernel or of userspace.
type device struct {
	name   string
	link   netlink.Link
	client *wgctrl.Client
	state  *wgtypes.Device // when it was opened
}

// openDevice creates the interface if it is missing.
func openDevice(name string) (*device, error) {
	if !hasDevice(name) {
		if err := createDevice(name); err != nil {
			return nil, fmt.Errorf("cannot create the WireGuard interface %s: %w", name, err)
		}
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, fmt.Errorf("cannot find the interface %s: %w", name, err)
	}
	client, err := wgctrl.New() // AFTER the kernel has loaded its module
	if err != nil {
		return nil, fmt.Errorf("cannot connect to WireGuard: %w", err)
	}
	d := &device{name: name, link: link, client: client}
	d.state, err = client.Device(name)
	if err != nil {
		d.close()
		return nil, fmt.Errorf("cannot read the WireGuard interface %s: %w", name, err)
	}
	return d, nil
}

func (d *device) close() { _ = d.client.Close() } // every request has had its response

func hasDevice(name string) bool {
	_, err := netlink.LinkByName(name)
	return err == nil
}

func createDevice(name string) error {
	err := netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: name, TxQLen: -1}})
	if !errors.Is(err, unix.EOPNOTSUPP) {
		return err
	}
	if err := exec.Command(userspace, name).Run(); err != nil {
		return fmt.Errorf("the kernel has no WireGuard, and %s does not start: %w", userspace, err)
	}
	return nil
}

func deleteDevice(name string) error {
	link, err := netlink.LinkByName(name)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil
	}
	if err == nil {
		err = netlink.LinkDel(link) // which also ends userspace
	}
	if err != nil {
		return fmt.Errorf("cannot delete the interface %s: %w", name, err)
	}
	return nil
}

// listen brings the interface up with a key, and returns its port.
func (d *device) listen(key wgtypes.Key, lastPort uint16) (uint16, error) {
	port, mark := d.state.ListenPort, outsideMark
	isUp := d.link.Attrs().Flags&net.FlagUp != 0
	hasPort := isUp && port >= tunnel.FirstPort && port <= tunnel.LastPort
	if hasPort && d.state.PrivateKey == key && d.state.FirewallMark == mark {
		return uint16(port), nil
	}
	config := wgtypes.Config{PrivateKey: &key, FirewallMark: &mark}
	if !hasPort {
		var err error
		port, err = freePort(int(lastPort))
		if err != nil {
			return 0, err
		}
		config.ListenPort = &port
	}
	// The reverse path filter is strict for an interface without an IPv4 address. No packet has this one.
	placeholder := &netlink.Addr{IPNet: hostNetwork(netip.AddrFrom4([4]byte{127, 198, 19, 2})), Scope: unix.RT_SCOPE_HOST}
	err := netlink.AddrReplace(d.link, placeholder)
	if err == nil {
		err = d.client.ConfigureDevice(d.name, config)
	}
	if err == nil {
		err = netlink.LinkSetUp(d.link)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot start WireGuard on UDP port %d: %w", port, err)
	}
	return uint16(port), nil
}

// freePort prefers the last one, which the peers know. boxd holds a socket for each published port, so those count as in use.
func freePort(last int) (int, error) {
	var candidates []int
	if last != 0 {
		candidates = append(candidates, last)
	}
	for port := tunnel.FirstPort; port <= tunnel.LastPort; port++ {
		candidates = append(candidates, port)
	}
	for _, port := range candidates {
		if conn, err := net.ListenUDP("udp", &net.UDPAddr{Port: port}); err == nil {
			return port, conn.Close()
		}
	}
	return 0, fmt.Errorf("cannot start WireGuard: the UDP ports %d to %d are all in use", tunnel.FirstPort, tunnel.LastPort)
}

// forget removes peers, so that setPeers creates them anew.
func (d *device) forget(keys []wgtypes.Key) error {
	if len(keys) == 0 {
		return nil
	}
	removals := lists.Map(keys, func(key wgtypes.Key) wgtypes.PeerConfig { return wgtypes.PeerConfig{PublicKey: key, Remove: true} })
	d.state.Peers = slices.DeleteFunc(d.state.Peers, func(p wgtypes.Peer) bool { return slices.Contains(keys, p.PublicKey) })
	if err := d.client.ConfigureDevice(d.name, wgtypes.Config{Peers: removals}); err != nil {
		return fmt.Errorf("cannot reset the silent peers of WireGuard: %w", err)
	}
	return nil
}

// setPeers leaves the sessions of unchanged peers alone. It returns their counters, by key.
func (d *device) setPeers(c tunnel.Config) (map[string]tunnel.Counter, error) {
	present := map[wgtypes.Key]wgtypes.Peer{}
	for _, p := range d.state.Peers {
		present[p.PublicKey] = p
	}
	counters := map[string]tunnel.Counter{}
	var changes []wgtypes.PeerConfig
	for _, p := range c.Peers {
		key, err := wgtypes.ParseKey(p.Key)
		if err != nil || !p.IsConnectable() {
			continue
		}
		now, wanted := present[key], peerConfig(key, p, c.Behind(p))
		delete(present, key)
		counters[p.Key] = tunnel.Counter{HasShakenHands: now.LastHandshakeTime.Unix() > 0, Received: now.ReceiveBytes}
		if !matches(now, wanted) {
			// A replacement drops the peer's packets for a moment, so a new holder only gains its floating addresses.
			wanted.ReplaceAllowedIPs = slices.ContainsFunc(texts(now.AllowedIPs), func(old string) bool { return !slices.Contains(texts(wanted.AllowedIPs), old) })
			changes = append(changes, wanted)
		}
	}
	for key := range present {
		changes = append(changes, wgtypes.PeerConfig{PublicKey: key, Remove: true})
	}
	if len(changes) == 0 {
		return counters, nil
	}
	if err := d.client.ConfigureDevice(d.name, wgtypes.Config{Peers: changes}); err != nil {
		return counters, fmt.Errorf("cannot set the peers of WireGuard: %w", err)
	}
	return counters, nil
}

func peerConfig(key wgtypes.Key, p tunnel.Peer, allowed []netip.Addr) wgtypes.PeerConfig {
	return wgtypes.PeerConfig{
		PublicKey:                   key,
		Endpoint:                    net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.Addresses[0], p.Port)),
		PersistentKeepaliveInterval: new(keepalive),
		AllowedIPs:                  lists.Map(allowed, func(address netip.Addr) net.IPNet { return *hostNetwork(address) }),
	}
}

func matches(now wgtypes.Peer, wanted wgtypes.PeerConfig) bool {
	return now.Endpoint.String() == wanted.Endpoint.String() && slices.Equal(texts(now.AllowedIPs), texts(wanted.AllowedIPs))
}

func texts(networks []net.IPNet) []string {
	all := lists.Map(networks, func(network net.IPNet) string { return network.String() })
	return slices.Sorted(slices.Values(all))
}

func hostNetwork(address netip.Addr) *net.IPNet {
	return &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(address.BitLen(), address.BitLen())}
}
