package testbed

import "fmt"

// A Switch is a bridge on a host.
type Switch struct {
	host  *Host
	name  string
	ports int
}

// AddSwitch returns a switch whose name has at most 10 bytes. With an address, the host is on its network.
// All addresses here are IPv4, in a /24.
func (h *Host) AddSwitch(name, address string) (*Switch, error) {
	const script = `ip link add $1 up address 02:00:00:00:00:00 type bridge; [ -z "$2" ] || ip address add $2/24 dev $1`
	return &Switch{host: h, name: name}, h.Shell(script, name, address)
}

// Remove deletes the switch.
func (s *Switch) Remove() error { return s.host.Shell("ip link delete $1", s.name) }

// A Link is the cable between a port of a switch and an interface of a host.
type Link struct {
	s             *Switch
	port          string
	host          *Host
	name, address string // of the interface
}

// Plug gives a host an interface with the MAC address of a number from 1. Without an address,
// the interface stays down, for the host to configure.
func (s *Switch) Plug(h *Host, name string, number int, address string) (*Link, error) {
	s.ports++ // no name is used again, because the kernel takes its time to remove a closed host's
	l := &Link{s: s, port: fmt.Sprint(s.name, ".", s.ports), host: h, name: name}
	mac := fmt.Sprintf("02:00:00:00:%02x:%02x", number>>8, number&0xff)
	err := s.host.Shell("ip link add $1 up master $2 type veth peer name $3 address $4 netns $5", l.port, s.name, name, mac, h.namespace)
	if err != nil || address == "" {
		return l, err
	}
	return l, l.SetAddress(address)
}

// SetAddress replaces the address that Plug or SetAddress has given the host.
func (l *Link) SetAddress(address string) error {
	old := l.address
	l.address = address
	return l.host.Shell(`[ -z "$2" ] || ip address delete $2/24 dev $1; ip link set $1 up; ip address add $3/24 brd + dev $1`, l.name, old, address)
}

// Route takes the link off the switch, and lowers its MTU as a cloud does. The switch's host becomes its router.
func (l *Link) Route(router string) error {
	if err := l.host.Shell("ip link set $1 mtu 1400", l.name); err != nil {
		return err
	}
	const script = "ip link set $1 nomaster mtu 1400; ip address add $2/24 dev $1; echo 1 >/proc/sys/net/ipv4/ip_forward"
	return l.s.host.Shell(script, l.port, router)
}

// Partition drops all the link's traffic. The host still has a carrier.
func (l *Link) Partition() error { return l.s.host.Shell("ip link set $1 nomaster", l.port) }

// Cut drops all the link's traffic, and the host loses its carrier.
func (l *Link) Cut() error { return l.s.host.Shell("ip link set $1 down", l.port) }

// Isolate drops the traffic between the link and the others that are isolated.
func (l *Link) Isolate() error { return l.s.host.Shell("bridge link set dev $1 isolated on", l.port) }

// Heal ends a Partition, a Cut and an Isolate.
func (l *Link) Heal() error {
	return l.s.host.Shell("ip link set $1 up master $2; bridge link set dev $1 isolated off", l.port, l.s.name)
}

// Unplug deletes the link, and the host's interface.
func (l *Link) Unplug() error { return l.s.host.Shell("ip link delete $1", l.port) }

// Throttle limits what the host receives, in bits per second; 0 lifts the limit.
func (l *Link) Throttle(bits int) error {
	if bits == 0 {
		return l.s.host.Shell("tc qdisc delete dev $1 root", l.port)
	}
	const script = "tc qdisc add dev $1 root handle 1: htb default 1; tc class add dev $1 parent 1: classid 1:1 htb rate $2 quantum 9000"
	return l.s.host.Shell(script, l.port, fmt.Sprint(bits, "bit"))
}
